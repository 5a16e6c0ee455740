using Replication;

namespace Recipes.Programs;

public static class HistoryProgram
{
    public static async Task<string?> RunAsync(string[] args)
    {
        // snippet: program
        Uri node = new(args.FirstOrDefault("http://127.0.0.1:7001"));
        using ReplicationClient client = new(new() { Endpoints = { node } });
        IKeyValueStore store = client.KeyValueStore("kv");

        TransactionResult first = await store.PutAsync("price", "10");
        TransactionResult second = await store.PutAsync("price", "12");

        string? before = await store.GetStringAsync("price", ReadConsistency.Snapshot(first.Revision));
        await store.CompactAsync(second.Revision); // The same read now fails with Compacted.
        Console.WriteLine(before); // 10
        // end
        return before;
    }
}
