using Replication;
using Replication.Federation;

namespace Recipes.Programs;

public static class FederationProgram
{
    public static async Task<string?> RunAsync(string[] args)
    {
        // snippet: program
        Uri eastNode = new(args.FirstOrDefault("http://127.0.0.1:7001"));
        Uri westNode = new(args.LastOrDefault("http://127.0.0.1:7011"));
        using ReplicationClient east = new(new() { Endpoints = { eastNode } });
        using ReplicationClient west = new(new() { Endpoints = { westNode } });

        await west.KeyValueStore("kv").PutStringAsync("42", "tea");

        await using FederatedReader reader = new(options =>
        {
            options.AddSource("east", StoreSource.Primary(east.KeyValueStore("kv")));
            options.AddSource("west", StoreSource.Primary(west.KeyValueStore("kv")));
            options.Mount("orders/east/", "east");
            options.Mount("orders/west/", "west");
        });
        string? order = await reader.AsReader().GetStringAsync("orders/west/42");
        Console.WriteLine(order); // tea
        // end
        return order;
    }
}
