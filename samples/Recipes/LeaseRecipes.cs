using Replication;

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

    public static async Task LeadAsync(IKeyValueStore store, Func<CancellationToken, Task> lead, CancellationToken stop)
    {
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
            catch (ReplicationException error)
            {
                // An outage can fail a call before the leadership is lost.
                await Console.Error.WriteLineAsync(error.Message, stop);
                await Task.Delay(TimeSpan.FromSeconds(1), stop);
            }
        }
    }
}
