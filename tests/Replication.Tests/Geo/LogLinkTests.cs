using Replication.Geo;
using Replication.Hosting;
using Replication.Tests.Hosting;

namespace Replication.Tests.Geo;

[Trait("Size", "Large")]
public sealed class LogLinkTests
{
    [Fact]
    public async Task A_standby_keeps_positions_and_timestamps_through_checkpoints_and_snapshots()
    {
        await using Sites sites = new();
        Site east = await sites.AddAsync("east");
        Site west = await sites.AddAsync("west", configure: options => options.CheckpointLogBytes = 64 << 10);
        await east.AppendManyAsync(30, 50_000);
        await east.Log().TrimAsync(4);
        await west.FollowLogAsync(east);
        await east.AppendManyAsync(3, 1 << 20);
        await east.GeoLog().TrimAsync(9);
        Assert.Equal(9, (await west.Log().RecordsAsync())[0].Position);
        await Wait.UntilAsync(() => west.Host.Status(LogSites.Name).Raft.CompactedIndex.Value > 3);
        await west.RestartLogAsync();

        ReplicaHost joiner = await west.Cluster.StartJoinerAsync(2);
        await west.Host.ChangeMembershipAsync(LogSites.Name, new() { Voters = [TestCluster.Member(2)] });
        await west.AssertMirrorsAsync(east);

        await joiner.ReadBarrierAsync(LogSites.Name);
        ReplicatedLog follower = joiner.ReplicatedLog(LogSites.Name);
        Assert.Equal(await east.Log().RecordsAsync(), await follower.RecordsAsync());
        var refusal = await Assert.ThrowsAsync<NotPrimaryException>(() => follower.AppendStringAsync("x"));
        Assert.Equal(east.Address.Endpoints, refusal.Primary);
        await Assert.ThrowsAsync<NotPrimaryException>(() => west.Log().TryTrimAsync(1).AsTask());
        await Assert.ThrowsAsync<NotPrimaryException>(() => CountAsync(west, ReadConsistency.Linearizable));
    }

    [Fact]
    public async Task A_refused_link_changes_neither_log()
    {
        await using Sites sites = new();
        (Site east, Site west) = (await sites.AddAsync("east"), await sites.AddAsync("west"));
        LinkArbiter log = new((await sites.AddAsync("third")).Address, LogSites.Name, TimeSpan.FromSeconds(5));
        (GroupLinks links, LinkDefinition link) = (west.LogLinks(), west.From(east));

        await LinkTests.RefusedAsync(LinkError.Incompatible, links.CreateAsync(link with { Arbiter = log }));
        await LinkTests.RefusedAsync(LinkError.Invalid, links.CreateAsync(link with { Prefix = new byte[1] }));
        await west.AppendManyAsync(1);
        await LinkTests.RefusedAsync(LinkError.NotEmpty, links.CreateAsync(link));
        await Assert.ThrowsAsync<KeyValueStoreException>(() => east.GeoLog().AppendStringAsync("x"));

        Assert.Empty(await east.Log().RecordsAsync());
        Assert.Empty((await east.LogLinks().GetStatusAsync()).Links);
        Assert.Empty((await links.GetStatusAsync()).Links);
    }

    [Fact]
    public async Task A_trim_past_the_cursor_makes_a_new_copy_that_readers_see_only_when_it_is_whole()
    {
        await using Sites sites = new();
        (Site east, Site west) = (await sites.AddAsync("east"), await sites.AddAsync("west"));
        await east.AppendManyAsync(2);
        await west.FollowLogAsync(east);
        await west.LogLinks().PauseAsync(Site.Link);
        await east.AppendManyAsync(30, 100_000);
        await east.Log().TrimAsync(10);
        List<int> counts = [];
        west.OnMessage = async _ =>
        {
            await west.Host.ReadBarrierAsync(LogSites.Name);
            counts.Add((await west.Log().RecordsAsync()).Length);
        };

        await west.LogLinks().ResumeAsync(Site.Link);
        await west.AssertMirrorsAsync(east);

        Assert.Equal([2, 2, 2, 2], counts[..4]);
    }

    [Fact]
    public async Task A_full_standby_frees_trimmed_records_and_continues()
    {
        await using Sites sites = new();
        Site east = await sites.AddAsync("east");
        Site west = await sites.AddAsync("west", nodes: 2, wrap: inner => new OlderPeers(inner, () => 200_000));
        await west.Cluster.LeaderAsync(LogSites.Name);
        await west.FollowLogAsync(east);
        await Wait.UntilAsync(async () =>
        {
            await east.AppendManyAsync(1000);
            GeoStatus status = await west.LogLinks().GetStatusAsync();
            await Task.Delay(100);
            return status.Links[0].Error?.Contains("MemoryFull", StringComparison.Ordinal) == true;
        });

        long full = (await west.LogLinks().GetStatusAsync()).Revision;
        await east.Log().TryTrimAsync(full);

        await west.UntilLogAsync(status => status.Revision > full);
    }

    [Fact]
    public async Task A_standby_meets_a_staleness_bound_or_says_why_not()
    {
        await using Sites sites = new();
        (Site east, Site west) = (await sites.AddAsync("east"), await sites.AddAsync("west"));
        ReadConsistency tight = ReadConsistency.BoundedStaleness(TimeSpan.FromTicks(1));
        ReadConsistency loose = ReadConsistency.BoundedStaleness(TimeSpan.FromHours(1));
        TaskCompletionSource seed = new();
        west.OnMessage = _ => seed.Task.WaitAsync(Wait.Patience);
        await east.AppendManyAsync(1);
        await west.LogLinks().CreateAsync(west.From(east));
        Task<LogRecord> first = west.Log().SubscribeAsync(1).FirstAsync().AsTask();
        Assert.Equal(StoreError.NotReplicated, await LinkTests.ErrorAsync(CountAsync(west, ReadConsistency.Eventual)));
        seed.SetResult();
        Assert.Equal("0", (await first.WaitAsync(Wait.Patience)).ReadString());
        await east.AppendManyAsync(1);
        Assert.Equal(2, await CountAsync(west, tight));

        west.IsCutOff = true;

        Assert.Equal(2, await CountAsync(west, loose));
        Assert.Equal(StoreError.TooStale, await LinkTests.ErrorAsync(CountAsync(west, tight)));
        await west.RestartLogAsync();
        Assert.Equal(StoreError.TooStale, await LinkTests.ErrorAsync(CountAsync(west, loose)));
        Assert.Equal(2, await CountAsync(west, ReadConsistency.ConsistentPrefix));
    }

    private static Task<int> CountAsync(Site site, ReadConsistency level) =>
        site.Log().ReadAsync(1, level).CountAsync().AsTask();
}
