using Replication;

namespace Recipes.Programs;

public static class WatchProgram
{
    public static async Task<string?> RunAsync(string[] args)
    {
        // snippet: program
        Uri node = new(args.FirstOrDefault("http://127.0.0.1:7001"));
        using ReplicationClient client = new(new() { Endpoints = { node } });
        IKeyValueStore store = client.KeyValueStore("kv");

        TransactionResult first = await store.PutAsync("jobs/1", "queued");
        await store.PutAsync("jobs/1", "running");
        await store.DeleteAsync("jobs/1");

        List<string> states = [];
        await foreach (KeyValueChange change in store.WatchPrefixAsync("jobs/", fromRevision: first.Revision))
        {
            if (change.IsDelete)
            {
                break; // Otherwise the loop waits for more changes.
            }

            states.Add(change.Item.ValueAsString());
        }

        Console.WriteLine(string.Join(", ", states)); // queued, running
        // end
        return string.Join(", ", states);
    }
}
