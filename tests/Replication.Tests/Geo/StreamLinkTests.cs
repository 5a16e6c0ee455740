using Replication.Geo;
using Replication.Geo.State;
using Replication.Hosting;
using Replication.Tests.Log;
using static Replication.Tests.Log.LogStreams;

namespace Replication.Tests.Geo;

[Trait("Size", "Large")]
public sealed class StreamLinkTests
{
    [Fact]
    public async Task Headers_consumers_and_retention_reach_a_standby_and_its_new_member()
    {
        await using Sites sites = new();
        Site east = await sites.AddAsync("east");
        Site west = await sites.AddAsync("west", configure: options => options.CheckpointLogBytes = 64 << 10);
        await east.Log().ConsumeAllAsync("at-zero");
        await east.Log().AppendBatchAsync(Batch(20, 50_000, "seeded"));
        await east.Log().SetRetentionAsync(new() { MaxAge = Hour });
        await east.Log().TrimAsync(3);
        await FollowAsync(west, east);
        Assert.Equal(await east.Log().DescribeAsync(), await west.Log().DescribeAsync());

        for (int i = 0; i < 3; i++)
        {
            await east.Log().AppendBatchAsync(Batch(1, 1 << 20, $"shipped {i}"));
        }

        await east.GeoLog().TrimAsync(9);
        await east.GeoLog().ConsumeAllAsync();
        await Wait.UntilAsync(() => west.Host.Status(LogSites.Name).Raft.CompactedIndex.Value > 3);
        await Assert.ThrowsAsync<NotPrimaryException>(() => west.Log().DeleteConsumerAsync("c").AsTask());
        ReplicaHost joiner = await west.Cluster.StartJoinerAsync(2);
        await west.Host.ChangeMembershipAsync(LogSites.Name, new() { Voters = [TestCluster.Member(2)] });
        await joiner.ReadBarrierAsync(LogSites.Name);

        Assert.Equal(await east.Log().DescribeAsync(), await joiner.ReplicatedLog(LogSites.Name).DescribeAsync());
    }

    [Fact]
    public async Task A_lagging_standby_is_promoted_with_whole_batches_and_the_rest_is_reported_with_headers()
    {
        await using Sites sites = new();
        (Site east, Site west) = (await sites.AddAsync("east"), await sites.AddAsync("west"));
        await FollowAsync(west, east);
        west.OnMessage = bytes =>
        {
            // Only the first message with records arrives.
            List<ShippedChange> records = ShippedChange.Decode(LinkMessage.Decode(bytes).Payload)!;
            return records is [] or [{ Revision: 1 }, ..]
                ? Task.CompletedTask
                : throw new LinkException(LinkError.Unavailable, "The line is down.");
        };
        await west.LogLinks().PauseAsync(Site.Link);
        await east.Log().AppendBatchAsync(Batch(100, 10_000, "kept"));
        await east.Log().AppendBatchAsync(Batch(2, 7, "lost"));
        LogConsumerClaim claim = await east.Log().ConsumeAllAsync();
        await west.LogLinks().ResumeAsync(Site.Link);
        await west.UntilLogAsync(status => status.Revision > 0);

        await west.LogLinks().FailoverAsync(Site.Link);

        Assert.True(await west.Log().GetInfoAsync() is { LastPosition: 100, Consumers: [{ Lag: 0 }] });
        await west.Log().AssertResumesAsync(claim, 101);
        await east.LogLinks().FailbackAsync(Site.Link);
        await east.AssertMirrorsAsync(west);
        Assert.Equal(await west.Log().DescribeAsync(), await east.Log().DescribeAsync());
        DivergentChange[] lost = await east.LogLinks().ReadDivergenceAsync(1).ToArrayAsync();
        Assert.Equal([("lost", 7), ("lost", 7)], lost.Select(change => (change.Headers["h"], change.Value.Length)));
    }

    [Fact]
    public async Task A_former_primary_that_lost_no_record_takes_the_consumers_of_its_successor()
    {
        await using Sites sites = new();
        (Site east, Site west) = (await sites.AddAsync("east"), await sites.AddAsync("west"));
        await FollowAsync(west, east);
        await west.LogLinks().PauseAsync(Site.Link);
        await east.Log().ConsumeAllAsync();
        await west.LogLinks().FailoverAsync(Site.Link);

        await east.LogLinks().FailbackAsync(Site.Link);
        await east.AssertMirrorsAsync(west);

        Assert.Empty(east.Log().LocalInfo!.Consumers);
    }

    [Fact]
    public async Task Retention_waits_for_a_standby_and_a_fully_trimmed_log_keeps_its_consumers()
    {
        await using Sites sites = new();
        (Site east, Site west) = (await sites.AddAsync("east"), await sites.AddAsync("west"));
        await FollowAsync(west, east);
        await east.GeoLog().AppendBatchAsync(Batch(3));
        await west.LogLinks().PauseAsync(Site.Link);
        await east.Log().AppendBatchAsync(Batch(7));
        LogConsumerClaim claim = await east.Log().ConsumeAllAsync();

        await east.Log().SetRetentionAsync(new() { MaxAge = TimeSpan.FromMilliseconds(1), WaitUpToBytes = 50 });
        await Wait.UntilAsync(() => east.Log().LocalInfo!.FirstPosition > 4);
        Assert.Equal(6, east.Log().LocalInfo!.FirstPosition);

        await west.LogLinks().ResumeAsync(Site.Link);
        await Wait.UntilAsync(() => west.Log().LocalInfo is { FirstPosition: 11, SizeBytes: 0 });
        await west.LogLinks().FailoverAsync(Site.Link);
        await west.Log().AssertResumesAsync(claim, 11);
    }

    [Fact]
    public async Task Retention_waits_for_a_standby_by_default()
    {
        await using Sites sites = new();
        (Site east, Site west) = (await sites.AddAsync("east"), await sites.AddAsync("west"));
        await FollowAsync(west, east);
        await east.GeoLog().AppendBatchAsync(Batch(3));
        await west.LogLinks().PauseAsync(Site.Link);
        await east.Log().AppendBatchAsync(Batch(7));

        await east.Log().SetRetentionAsync(new() { MaxBytes = 50 });
        await Wait.UntilAsync(() => east.Log().LocalInfo!.FirstPosition > 3);
        Assert.Equal(4, east.Log().LocalInfo!.FirstPosition);

        await west.LogLinks().ResumeAsync(Site.Link);
        await Wait.UntilAsync(() => west.Log().LocalInfo is { FirstPosition: 6, LastPosition: 10 });
    }

    [Fact]
    public async Task A_clock_jump_trims_nothing_on_the_primary_or_its_successor()
    {
        await using Sites sites = new();
        SkippingClock clock = new();
        (Site east, Site west) = (await sites.AddAsync("east", time: clock), await sites.AddAsync("west", time: clock));
        await east.Log().AppendBatchAsync(Batch(3));
        await east.Log().SetRetentionAsync(new() { MaxAge = TimeSpan.FromDays(7) });
        await FollowAsync(west, east);

        clock.Shift(TimeSpan.FromDays(8));

        await east.Log().AssertOnlySizeTrimsAsync();
        await west.LogLinks().SwitchoverAsync(Site.Link);
        await west.Log().AssertOnlySizeTrimsAsync();
    }

    [Fact]
    public async Task Cancelled_calls_cannot_grow_a_stalled_producer_without_bound()
    {
        await using Sites sites = new();
        (Site east, Site west) = (await sites.AddAsync("east"), await sites.AddAsync("west"));
        await FollowAsync(west, east);
        await west.LogLinks().PauseAsync(Site.Link);
        await using LogProducer appending = east.GeoLog().CreateProducer(new() { MaxBufferedBytes = 1000 });
        await using LogProducer enqueuing = east.GeoLog().CreateProducer(new() { MaxBufferedBytes = 1000 });
        using CancellationTokenSource impatient = new();
        Task append = appending.TryAppendAsync(new byte[2000], impatient.Token).AsTask();
        Task enqueue = enqueuing.EnqueueAsync(new byte[2000], impatient.Token).AsTask();
        await impatient.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => Task.WhenAll(append, enqueue));

        Task<LogAppendResult> rejected = appending.TryAppendAsync(new byte[1]).AsTask();
        Task stopped = Assert.ThrowsAsync<WriteFailedException>(async () => await enqueuing.EnqueueAsync(new byte[1]));
        await west.LogLinks().ResumeAsync(Site.Link);

        Assert.Equal(RejectReason.Overloaded, (await rejected).Reason);
        await stopped;
        await Assert.ThrowsAsync<WriteFailedException>(() => enqueuing.FlushAsync());
        await appending.FlushAsync();
        (await appending.AppendAsync(new byte[1])).EnsureCommitted();
    }

    private static async Task FollowAsync(Site standby, Site source)
    {
        await Wait.UntilAsync(() => standby.Log().LocalInfo is not null && source.Log().LocalInfo is not null);
        await standby.FollowLogAsync(source);
    }
}
