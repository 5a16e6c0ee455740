using Replication;

namespace Recipes.Programs;

public static class LeaseProgram
{
    public static async Task<long> RunAsync(string[] args)
    {
        // snippet: program
        Uri node = new(args.FirstOrDefault("http://127.0.0.1:7001"));
        using ReplicationClient client = new(new() { Endpoints = { node } });
        IKeyValueStore store = client.KeyValueStore("kv");

        await store.PutStringAsync("presence/ada", "online", TimeSpan.FromMinutes(5));

        await using (var lease = await store.OpenLeaseAsync(TimeSpan.FromSeconds(30)))
        {
            await store.PutAsync("services/web-1", "web-1:8080", leaseId: lease.Id);
            await Task.Delay(100, lease.Lost); // Serve here. The handle renews the lease until it is disposed.
        }

        long registered = await store.CountAsync("services/");
        Console.WriteLine(registered); // 0
        // end
        return registered;
    }
}
