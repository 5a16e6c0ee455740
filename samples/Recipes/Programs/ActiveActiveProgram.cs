using Replication;
using Replication.Geo;

namespace Recipes.Programs;

public static class ActiveActiveProgram
{
    public static async Task<string?> RunAsync(string[] args)
    {
        // snippet: program
        Uri eastNode = new(args.FirstOrDefault("http://127.0.0.1:7001"));
        Uri westNode = new(args.LastOrDefault("http://127.0.0.1:7011"));
        using ReplicationClient east = new(new() { Endpoints = { eastNode } });
        using ReplicationClient west = new(new() { Endpoints = { westNode } });

        await west.Links("kv").CreateActiveActiveAsync(new ActiveActiveLink("global", new ClusterAddress([eastNode]),
            [new("profiles/", MergeType.Register), new("views/", MergeType.Counter), new("carts/", MergeType.Set)]));

        IKeyValueStore store = west.KeyValueStore("kv");
        await east.KeyValueStore("kv").IncrementAsync("views/home");
        await store.IncrementAsync("views/home"); // Both clusters soon have 2.
        await store.PutAsync("carts/ada/book", ""); // Adds a member. DeleteAsync removes it.

        TransactionResult write = await store.PutAsync("profiles/ada", "London");
        string? city = await store.GetStringAsync("profiles/ada", ReadConsistency.Session(write.SessionToken));
        Console.WriteLine(city); // London
        // end
        return city;
    }
}
