using Replication;
using Replication.Geo;

namespace Recipes.Programs;

public static class LinkProgram
{
    public static async Task<string?> RunAsync(string[] args)
    {
        // snippet: program
        Uri eastNode = new(args.FirstOrDefault("http://127.0.0.1:7001"));
        Uri westNode = new(args.LastOrDefault("http://127.0.0.1:7011"));
        using ReplicationClient east = new(new() { Endpoints = { eastNode } });
        using ReplicationClient west = new(new() { Endpoints = { westNode } });

        await west.Links("kv").CreateAsync(new LinkDefinition("dr", new ClusterAddress([eastNode])));

        TransactionResult write = await east.KeyValueStore("kv")
            .PutAsync("invoices/1", "paid", durability: WriteDurability.GeoAcked("dr"));
        string? copy = await west.KeyValueStore("kv")
            .GetStringAsync("invoices/1", ReadConsistency.Session(write.SessionToken));
        Console.WriteLine(copy); // paid
        // end
        return copy;
    }
}
