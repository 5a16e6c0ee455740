using Replication;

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

        JsonCollection<string> reports = new JsonCollection<string>(store, "reports/").WithGuard(held.Guard);
        JsonWriteResult<string> result = await reports.UpsertAsync("daily", "42 orders"); // Throws if the lock is lost.
        Console.WriteLine(result.Succeeded); // True
        // end
        return result.Succeeded;
    }
}
