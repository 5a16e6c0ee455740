using Replication;
using Replication.Kv;

namespace Recipes;

public static class LeaseRecipes
{
    public static async Task IssueCodeAsync(IKeyValueStore store)
    {
        // snippet: deadline
        await store.PutUntilAsync("codes/ada", "4711", DateTimeOffset.UtcNow.AddMinutes(5));
        KeyExpiry expiry = await store.GetExpiryAsync("codes/ada");
        Console.WriteLine(expiry.Lease?.Remaining);
        await store.ExpireAtAsync("codes/ada", DateTimeOffset.UtcNow.AddMinutes(10));
        // end
    }

    public static async Task RegisterAsync(IKeyValueStore store, Func<CancellationToken, Task> serve)
    {
        // snippet: lease
        await store.PutStringAsync("presence/ada", "online", TimeSpan.FromMinutes(5));

        await using var lease = await store.OpenLeaseAsync(TimeSpan.FromSeconds(30));
        await store.PutAsync("services/web-1", "web-1:8080", leaseId: lease.Id);
        await serve(lease.Lost);
        // end
    }

    public static async Task<bool> LockAsync(IKeyValueStore store, Func<CancellationToken, Task<string>> buildReport)
    {
        // snippet: lock
        await using var held = await store.AcquireLockAsync("daily-report");
        string report = await buildReport(held.Lost);

        TransactionResult result = await store.CommitAsync(
            new KeyValueTransaction().If(held.Guard).Then(TxnOperation.Put("report", report)));
        bool saved = result.EnsureCommitted().Succeeded; // false if the lock was lost
        // end
        return saved;
    }

    public static async Task LeadAsync(IKeyValueStore store, Func<CancellationToken, Task> lead, CancellationToken stop)
    {
        // snippet: election
        while (!stop.IsCancellationRequested)
        {
            await using var leadership = await store.CampaignAsync("scheduler", "web-1:8080", cancellationToken: stop);
            using var term = CancellationTokenSource.CreateLinkedTokenSource(leadership.Lost, stop);
            try
            {
                await lead(term.Token);
            }
            catch (OperationCanceledException) when (term.IsCancellationRequested)
            {
                // Campaign again, unless the application is stopping.
            }
        }
        // end
    }
}
