using Replication.Geo;

namespace Replication.Tests.Geo;

[Trait("Size", "Large")]
public sealed class FailoverTests
{
    [Fact]
    public async Task A_switchover_under_load_loses_nothing_and_moves_tokens_leases_and_edges_along()
    {
        await using Sites sites = new();
        Site[] all = await Task.WhenAll(sites.AddAsync("east", 3), sites.AddAsync("west", 3), sites.AddAsync("edge"));
        (Site east, Site west, Site edge) = (all[0], all[1], all[2]);
        LeaseInfo lease = await east.Store.GrantLeaseAsync(TimeSpan.FromHours(1));
        TransactionResult held = await east.Store.PutAsync("held", "", leaseId: lease.Id);
        await west.FollowAsync(east);
        await edge.FollowAsync(east, edge.From(east, "edge") with { Prefix = TestCluster.Bytes("n") });
        long count = 0;
        Task load = Assert.ThrowsAsync<NotPrimaryException>(async () =>
        {
            while (count < 10_000_000)
            {
                count = await east.Store.IncrementAsync("n");
            }
        });

        Promotion promotion = await west.Links.SwitchoverAsync(Site.Link);
        await load;

        Assert.Equal(new Promotion(2, held.Revision + count, TimeSpan.Zero), promotion);
        Assert.Equal(count + 1, await west.Store.IncrementAsync("n"));
        Assert.Equal("", await west.Store.GetStringAsync("held", ReadConsistency.Session(held.SessionToken)));
        Assert.Equal(lease, await west.Store.KeepAliveAsync(lease.Id));
        Assert.True(await west.Store.RevokeLeaseAsync(lease.Id));
        await east.CatchUpAsync(west);
        await edge.CatchUpAsync(west);
        Assert.Equal(Assert.Single(await west.DumpAsync()), Assert.Single(await edge.DumpAsync("n")));
        Assert.Equal(Site.Link, Assert.Single(east.Status.Links).Name);

        Assert.Equal(3, (await east.Links.SwitchoverAsync(Site.Link)).Epoch);
        Assert.Equal(count + 2, await east.Store.IncrementAsync("n"));
        Assert.Null(await east.Store.GetLeaseAsync(lease.Id));
    }

    [Fact]
    public async Task A_recreated_edge_follows_a_primary_that_still_has_its_earlier_link()
    {
        await using Sites sites = new();
        Site[] all = await Task.WhenAll(sites.AddAsync("east"), sites.AddAsync("west"), sites.AddAsync("edge"));
        (Site east, Site west, Site edge) = (all[0], all[1], all[2]);
        LinkDefinition link = edge.From(east, "edge") with { Prefix = TestCluster.Bytes("n") };
        await west.FollowAsync(east);
        await edge.FollowAsync(east, link);
        edge.IsCutOff = true;
        await edge.Links.DeleteAsync("edge");
        await west.Links.SwitchoverAsync(Site.Link);
        edge.IsCutOff = false;
        await edge.FollowAsync(west, link with { Source = west.Address });

        await east.Links.SwitchoverAsync(Site.Link);
        await east.Store.IncrementAsync("n");

        await edge.CatchUpAsync(east);
        Assert.Equal("1", await edge.Store.GetStringAsync("n", ReadConsistency.ConsistentPrefix));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_failback_reports_what_the_failover_lost(bool isCompacted)
    {
        await using Sites sites = new();
        Site east = await sites.AddAsync("east", configure: options =>
            (options.StoreDefaults.MaxHistoryBytes, options.StoreDefaults.MaxHeldHistoryBytes) = (64 << 10, 0));
        Site west = await sites.AddAsync("west");
        await west.FollowAsync(east);
        long cut = (await east.Store.PutAsync("kept", "1", durability: WriteDurability.GeoAcked(Site.Link))).Revision;
        east.IsCutOff = true;
        TransactionResult lost = await east.Store.PutAsync("lost", new byte[isCompacted ? 100_000 : 1]);

        Assert.Equal(cut, (await west.Links.FailoverAsync(Site.Link)).Cut);
        await west.Store.PutAsync("new", "1");
        await east.Store.PutAsync("lost", "2");
        await east.Store.DeleteAsync("kept");
        Assert.Equal(StoreError.SessionLost, await LinkTests.ErrorAsync(
            west.Store.GetStringAsync("lost", ReadConsistency.Session(lost.SessionToken))));
        east.IsCutOff = false;
        await east.UntilAsync(status => status.Role == GeoRole.Fenced);
        await east.RestartAsync();
        await Assert.ThrowsAsync<NotPrimaryException>(() => east.Store.PutStringAsync("late", ""));

        DivergenceReport? report = await east.Links.FailbackAsync(Site.Link).WaitAsync(Wait.Patience);

        (long, string, bool)[] expected = isCompacted
            ? [(cut + 2, "lost", false), (0, "kept", true)]
            : [(cut + 1, "lost", false), (cut + 2, "lost", false), (cut + 3, "kept", true)];
        Assert.Equal(
            new(1, Site.Link, cut + 1, cut + 3, expected.Length, !isCompacted) { HistoryId = lost.Position.HistoryId },
            report);
        await east.RestartAsync();
        Assert.Equal(expected, await east.Links.ReadDivergenceAsync(1)
            .Select(change => (change.Revision, TestCluster.Text(change.Key), change.IsDelete)).ToArrayAsync());
        await west.Store.PutAsync("newer", "1", durability: WriteDurability.GeoAcked(Site.Link));
        Assert.Equal(await west.DumpAsync(), await east.DumpAsync());
        await east.Links.SwitchoverAsync(Site.Link);
        await west.Links.SwitchoverAsync(Site.Link);
        Assert.Null(await east.Links.FailbackAsync(Site.Link));
        await east.Links.DeleteDivergenceAsync(1);
        Assert.Empty(east.Status.Reports);
    }

    [Fact]
    public async Task With_an_arbiter_the_primary_stops_before_the_standby_promotes_itself()
    {
        await using Sites sites = new();
        (Site east, Site west, Site third) =
            await LinkedClusters.StartAsync(name => sites.AddAsync(name), TestCluster.Store, TimeSpan.FromSeconds(5));
        await LinkTests.RefusedAsync(LinkError.WrongState, west.Links.FailoverAsync(Site.Link));
        await east.Store.PutAsync("a", "1", durability: WriteDurability.GeoAcked(Site.Link));

        east.IsCutOff = true;
        await west.UntilAsync(status => status.Role == GeoRole.Primary);

        await Assert.ThrowsAsync<NotPrimaryException>(() => east.Store.PutStringAsync("a", "x"));
        await Assert.ThrowsAsync<NotPrimaryException>(() => east.Store.GetStringAsync("a"));
        Assert.Equal(2, await west.Store.IncrementAsync("a"));
        east.IsCutOff = false;
        Assert.Null(await east.Links.FailbackAsync(Site.Link).WaitAsync(Wait.Patience));
        await east.Links.SwitchoverAsync(Site.Link);
        Assert.Equal(3, await east.Store.IncrementAsync("a"));
    }
}
