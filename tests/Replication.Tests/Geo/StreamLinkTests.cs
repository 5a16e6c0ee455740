using Replication.Errors;
using Replication.Geo;
using Replication.Geo.State;
using Replication.Hosting;
using Replication.Kv;
using Replication.Log;
using Replication.Tests.Hosting;
using Replication.Tests.Log;
using static Replication.Tests.Log.LogStreams;

namespace Replication.Tests.Geo;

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
        await HostCluster.UntilAsync(() => west.Host.Status(LogSites.Name).Raft.CompactedIndex.Value > 3);
        await Assert.ThrowsAsync<NotPrimaryException>(() => west.Log().DeleteConsumerAsync("c").AsTask());
        ReplicaHost joiner = await west.Cluster.StartJoinerAsync(2);
        await west.Host.ChangeMembershipAsync(LogSites.Name, new() { Voters = [HostCluster.Member(2)] });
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
        await HostCluster.UntilAsync(() => east.Log().LocalInfo!.FirstPosition > 4);
        Assert.Equal(6, east.Log().LocalInfo!.FirstPosition);

        await west.LogLinks().ResumeAsync(Site.Link);
        await HostCluster.UntilAsync(() => west.Log().LocalInfo is { FirstPosition: 11, SizeBytes: 0 });
        await west.LogLinks().FailoverAsync(Site.Link);
        await west.Log().AssertResumesAsync(claim, 11);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task An_older_standby_is_refused_what_it_cannot_copy(bool hasHeaders)
    {
        await using Sites sites = new();
        Site east = await sites.AddAsync("east");
        Site west = await sites.AddAsync("west", configure: options => options.HoldUpgrade = true);
        await RefusedAsync(StoreError.UpgradePending, "HoldUpgrade", west.Log().AppendBatchAsync(Batch(1)).AsTask());
        await (hasHeaders ? east.Log().AppendBatchAsync(Batch(1, 1, "")).AsTask() : (Task)east.Log().ConsumeAllAsync());

        await west.LogLinks().CreateAsync(west.From(east));

        await west.UntilLogAsync(status =>
            status.IsSeeding && status.Links[0].Error?.Contains("cannot copy", StringComparison.Ordinal) == true);
        ReplicatedLog log = east.Log();
        await RefusedAsync(StoreError.UpgradePending, "linked", log.AppendBatchAsync(Batch(1, 1, "")).AsTask());
        await RefusedAsync(StoreError.UpgradePending, "linked", log.ConsumeAllAsync("new"));
        await RefusedAsync(
            StoreError.UpgradePending, "linked", log.SetRetentionAsync(new() { MaxAge = Hour }).AsTask());
        await log.DeleteConsumerAsync("c");
        await log.TrimAsync(2);
        (await log.AppendBatchAsync(Batch(3))).EnsureCommitted();
        await west.UntilLogAsync(status => !status.IsSeeding);
        await west.AssertMirrorsAsync(east);
    }

    private static async Task FollowAsync(Site standby, Site source)
    {
        await HostCluster.UntilAsync(() => standby.Log().LocalInfo is not null && source.Log().LocalInfo is not null);
        await standby.FollowLogAsync(source);
    }
}
