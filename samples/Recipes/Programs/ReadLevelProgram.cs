using Replication;

namespace Recipes.Programs;

public static class ReadLevelProgram
{
    public static async Task<string?> RunAsync(string[] args)
    {
        // snippet: program
        Uri node = new(args.FirstOrDefault("http://127.0.0.1:7001"));
        using ReplicationClient client = new(new() { Endpoints = { node } });
        IKeyValueStore store = client.KeyValueStore("kv");

        TransactionResult write = await store.PutAsync("price", "10");
        string? own = await store.GetStringAsync("price", ReadConsistency.Session(write.SessionToken));

        ReadConsistency recent = ReadConsistency.BoundedStaleness(TimeSpan.FromSeconds(2))
            .WithFallback(ReadConsistency.ConsistentPrefix);
        KeyValueReadResult read = await store.GetAsync("price", recent);
        Console.WriteLine($"{own}, {read.Level}"); // 10, BoundedStaleness
        // end
        return $"{own}, {read.Level}";
    }
}
