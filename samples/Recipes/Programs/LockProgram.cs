using Replication;
using Replication.Grpc;
using Replication.Kv;

namespace Recipes.Programs;

public static class LockProgram
{
    public static async Task<bool> RunAsync(string[] args)
    {
        // snippet: program
        Uri node = new(args.FirstOrDefault("http://127.0.0.1:7001"));
        using ReplicationClient client = new(new() { Endpoints = { node } });
        IKeyValueStore store = client.KeyValueStore("kv");

        await using var held = await store.AcquireLockAsync("daily-report");
        await Task.Delay(100, held.Lost); // Build the report here.

        TransactionResult result = await store.CommitAsync(
            new KeyValueTransaction().If(held.Guard).Then(TxnOperation.Put("report", "42 orders")));
        bool saved = result.Succeeded; // false if the lock was lost
        Console.WriteLine(saved); // True
        // end
        return saved;
    }
}
