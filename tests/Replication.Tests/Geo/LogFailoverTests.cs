using Replication.Geo;
using Replication.Hosting;

namespace Replication.Tests.Geo;

[Trait("Size", "Large")]
public sealed class LogFailoverTests
{
    [Fact]
    public async Task A_switchover_under_load_loses_nothing_and_subscriptions_continue()
    {
        await using Sites sites = new();
        (Site east, Site west) = (await sites.AddAsync("east"), await sites.AddAsync("west"));
        await west.FollowLogAsync(east);
        Task<LogRecord[]>[] readers = [.. new[] { east, west }.Select(site =>
            site.Log().SubscribeAsync(1).TakeWhile(record => record.ReadString() != "last").ToArrayAsync().AsTask())];
        long count = await east.Log().AppendStringAsync("east");
        Task load = Assert.ThrowsAsync<NotPrimaryException>(async () =>
        {
            while (count < 1_000_000)
            {
                count = await east.Log().AppendStringAsync("east");
            }
        });

        Promotion promotion = await west.LogLinks().SwitchoverAsync(Site.Link);
        await load;

        Assert.Equal(new Promotion(2, count, TimeSpan.Zero), promotion);
        Assert.Equal(count + 1, await west.Log().AppendStringAsync("west"));
        await east.AssertMirrorsAsync(west);
        foreach (LogRecord[] read in await Task.WhenAll(readers).WaitAsync(Wait.Patience))
        {
            Assert.Equal(count + 1, read.Length);
            Assert.True(read[^1].Timestamp > read[^2].Timestamp);
        }
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_failback_reports_lost_records_and_ends_the_subscriptions_that_passed_them(bool isTrimmed)
    {
        await using Sites sites = new();
        (Site east, Site west) = (await sites.AddAsync("east"), await sites.AddAsync("west"));
        await east.Log().AppendStringAsync("kept");
        await using var behind = east.Log().SubscribeAsync(1).GetAsyncEnumerator();
        await behind.MoveNextAsync();
        await west.FollowLogAsync(east);
        east.IsCutOff = true;
        await east.Log().AppendStringAsync("a");
        await east.Log().AppendStringAsync("b");
        await east.Log().TrimAsync(isTrimmed ? 3 : 1);
        Task delivered = east.Log().SubscribeAsync(3).CountAsync().AsTask();
        Task resumed = east.Log().SubscribeAsync(4).CountAsync().AsTask();
        Assert.Equal(1, (await west.LogLinks().FailoverAsync(Site.Link)).Cut);
        await west.AppendManyAsync(5);
        east.IsCutOff = false;

        DivergenceReport? report = await east.LogLinks().FailbackAsync(Site.Link).WaitAsync(Wait.Patience);

        (long, string)[] lost = isTrimmed ? [(3, "b")] : [(2, "a"), (3, "b")];
        long history = (await west.Log().ReadAsync(1).FirstAsync()).HistoryId;
        Assert.Equal(new(1, Site.Link, 2, 3, lost.Length, !isTrimmed) { HistoryId = history }, report);
        Assert.Equal(StoreError.SessionLost, await LinkTests.ErrorAsync(delivered.WaitAsync(Wait.Patience)));
        Assert.Equal(StoreError.SessionLost, await LinkTests.ErrorAsync(resumed.WaitAsync(Wait.Patience)));
        await behind.MoveNextAsync();
        Assert.Equal((2, "0"), (behind.Current.Position, behind.Current.ReadString()));
        await east.RestartLogAsync();
        Assert.Equal(lost, await east.LogLinks().ReadDivergenceAsync(1)
            .Select(change => (change.Revision, TestCluster.Text(change.Value))).ToArrayAsync());
        await east.AssertMirrorsAsync(west);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_geo_acked_write_that_misses_the_failover_is_indeterminate_and_undone(bool isTrim)
    {
        await using Sites sites = new();
        (Site east, Site west) = (await sites.AddAsync("east"), await sites.AddAsync("west"));
        await east.AppendManyAsync(3);
        await west.FollowLogAsync(east);
        await west.LogLinks().PauseAsync(Site.Link);
        var write = isTrim
            ? east.GeoLog().TryTrimAsync(3).AsTask()
            : east.GeoLog().TryAppendAsync(new byte[1]).AsTask();
        await Wait.UntilAsync(async () => (await east.Log().RecordsAsync()).Length != 3);

        await west.LogLinks().FailoverAsync(Site.Link);
        await west.AppendManyAsync(2);

        Assert.Equal(WriteOutcome.Indeterminate, (await write).Outcome);
        await east.LogLinks().FailbackAsync(Site.Link).WaitAsync(Wait.Patience);
        await east.AssertMirrorsAsync(west);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task After_a_quorum_recovery_the_standby_notices_reused_positions(bool isPaused)
    {
        await using Sites sites = new();
        (Site east, Site west) = (await sites.AddAsync("east", 3), await sites.AddAsync("west"));
        ReplicaHost leader = await east.Cluster.LeaderAsync(LogSites.Name);
        await west.FollowLogAsync(east);
        await east.Log().AppendStringAsync("kept");
        ReplicaHost survivor = east.Cluster.Hosts.First(host => host != leader);
        await survivor.ReadBarrierAsync(LogSites.Name);
        await east.Cluster.StopNodeAsync(survivor);
        await east.GeoLog().AppendStringAsync("lost");
        east.IsCutOff = true;
        await (isPaused ? west.LogLinks().PauseAsync(Site.Link) : Task.CompletedTask);
        await Task.WhenAll(east.Cluster.Hosts.ToArray().Select(east.Cluster.StopNodeAsync));

        QuorumRecovery.Execute(
            east.Cluster.DiskOf(survivor.NodeId.Value), east.Cluster.Id, "test", [TestCluster.Store, LogSites.Name]);
        await east.Cluster.StartNodeAsync(survivor.NodeId.Value);
        Assert.Equal(2, await east.Log().AppendStringAsync("new"));
        east.IsCutOff = false;

        await west.UntilLogAsync(status => isPaused || status.Role == GeoRole.Fenced);
        await west.LogLinks().FailbackAsync(Site.Link).WaitAsync(Wait.Patience);
        Assert.Equal("lost", TestCluster.Text((await west.LogLinks().ReadDivergenceAsync(1).SingleAsync()).Value));
        await west.AssertMirrorsAsync(east);
    }

    [Fact]
    public async Task With_an_arbiter_the_primary_stops_before_the_standby_promotes_itself()
    {
        await using Sites sites = new();
        (Site east, Site west) = (await sites.AddAsync("east"), await sites.AddAsync("west"));
        LinkArbiter arbiter = new((await sites.AddAsync("third")).Address, TestCluster.Store, TimeSpan.FromSeconds(3));
        await west.LogLinks().CreateAsync(west.From(east) with { Arbiter = arbiter });
        await west.UntilLogAsync(status => !status.IsSeeding);

        east.IsCutOff = true;
        await west.UntilLogAsync(status => status.Role == GeoRole.Primary);

        await Assert.ThrowsAsync<NotPrimaryException>(() => east.Log().AppendStringAsync("x"));
        await Assert.ThrowsAsync<NotPrimaryException>(() => east.Log().ReadAsync(1).CountAsync().AsTask());
    }
}
