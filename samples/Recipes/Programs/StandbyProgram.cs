using Replication;
using Replication.Geo;

namespace Recipes.Programs;

public static class StandbyProgram
{
    public static async Task<string?> RunAsync(string[] args)
    {
        // snippet: program
        Uri eastNode = new(args.FirstOrDefault("http://127.0.0.1:7001"));
        Uri westNode = new(args.LastOrDefault("http://127.0.0.1:7011"));
        using ReplicationClient east = new(new() { Endpoints = { eastNode } });
        using ReplicationClient west = new(new() { Endpoints = { westNode } });

        await east.KeyValueStore("kv").PutAsync("invoices/1", "paid");
        await west.Standby.CreateAsync(new StandbyDefinition(new ClusterAddress([eastNode])));
        await west.Standby.SwitchoverAsync();

        string? invoice = await west.KeyValueStore("kv").GetStringAsync("invoices/1");
        Console.WriteLine(invoice); // paid
        // end
        return invoice;
    }
}
