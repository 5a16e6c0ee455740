using Replication.Geo.Shell;
using Replication.Geo.State;

namespace Replication.Tests.Geo;

public sealed class GeoAckedTests
{
    [Theory]
    [InlineData(WriteOutcome.Committed)]
    [InlineData(WriteOutcome.Indeterminate)]
    public async Task Waiting_writes_share_calls_and_each_gets_its_own_outcome(WriteOutcome ofLaterWrites)
    {
        await using Sites sites = new();
        Site east = await sites.AddAsync("east", configure: options => options.WriteTimeout = Wait.Patience);
        Site west = await sites.AddAsync("west");
        await west.FollowAsync(east);
        TaskCompletionSource release = new(TaskCreationOptions.RunContinuationsAsynchronously);
        int calls = 0;
        east.OnCall = async request =>
        {
            if (request.Call == LinkCall.AwaitPosition)
            {
                Interlocked.Increment(ref calls);
                await release.Task;
            }
        };
        Task<TransactionResult[]> copied = await StartWritesAsync(east, CancellationToken.None);
        await west.CatchUpAsync(east);
        await west.Links.PauseAsync(Site.Link);
        using CancellationTokenSource giveUp = new();
        Task<TransactionResult[]> later = await StartWritesAsync(east, giveUp.Token);

        int held = Volatile.Read(ref calls);
        release.SetResult();

        Assert.InRange(held, 0, Confirmations.MaxCalls);
        Assert.All(await copied, write => Assert.Equal(WriteOutcome.Committed, write.Outcome));
        await (ofLaterWrites == WriteOutcome.Committed ? west.Links.ResumeAsync(Site.Link) : giveUp.CancelAsync());
        Assert.All(await later, write => Assert.Equal(ofLaterWrites, write.Outcome));
    }

    private static async Task<Task<TransactionResult[]>> StartWritesAsync(Site site, CancellationToken token)
    {
        long before = site.Status.Revision;
        CommitOptions options = new() { Durability = WriteDurability.GeoAcked(Site.Link) };
        Task<TransactionResult[]> writes = Task.WhenAll(Enumerable.Range(0, 100).Select(async _ => await site.Store
            .TryCommitAsync(new KeyValueTransaction().Then(TxnOperation.Increment("n", 1)), options, token)));
        await site.UntilAsync(status => status.Revision == before + 100);
        return writes;
    }
}
