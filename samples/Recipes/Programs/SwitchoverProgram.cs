using Replication;

namespace Recipes.Programs;

public static class SwitchoverProgram
{
    public static async Task<long> RunAsync(string[] args)
    {
        // snippet: program
        Uri eastNode = new(args.FirstOrDefault("http://127.0.0.1:7001"));
        Uri westNode = new(args.LastOrDefault("http://127.0.0.1:7011"));
        using GeoReplicationClient client = new(new() { Endpoints = { eastNode } }, new() { Endpoints = { westNode } });
        IKeyValueStore store = client.KeyValueStore("kv");

        await store.IncrementAsync("visits"); // goes to the east
        await client.Clusters[1].Links("kv").SwitchoverAsync("dr");
        long visits = await store.IncrementAsync("visits"); // goes to the west
        Console.WriteLine(visits); // 2
        // end
        return visits;
    }
}
