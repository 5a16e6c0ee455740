using Replication.Geo;
using Replication.Geo.State;
using static Replication.Tests.Geo.LinkTests;
using static Replication.Tests.Geo.Merging.ActiveActiveTests;

namespace Replication.Tests.Geo;

[Trait("Size", "Large")]
public sealed class LinkUpdateTests
{
    private const string Second = "second";

    [Fact]
    public async Task A_link_follows_new_addresses_of_all_three_clusters_without_a_new_copy()
    {
        await using Sites sites = new();
        (Site east, Site west, Site third) = await ThreeAsync(sites);
        LinkArbiter arbiter = new(third.Address, TestCluster.Store, TimeSpan.FromMinutes(10));
        await west.FollowAsync(east, west.From(east) with { Arbiter = arbiter });
        RefuseSnapshots(west);
        LinkUpdate update = new(Site.Link) { Source = east.Move(), Target = west.Move(), Arbiter = third.Move() };

        await RefusedAsync(LinkError.Unavailable, west.Links.UpdateAsync(update with { Target = null }));
        await RefusedAsync(LinkError.WrongCluster, west.Links.UpdateAsync(update with { Arbiter = east.Address }));
        await RefusedAsync(LinkError.Invalid, west.Links.UpdateAsync(update with { MaxLag = arbiter.LeaseDuration }));
        await RefusedAsync(LinkError.Invalid, west.Links.UpdateAsync(new(Site.Link)));
        await RefusedAsync(LinkError.WrongState, east.Links.UpdateAsync(update));
        Assert.Null(await west.Links.UpdateAsync(update with { MaxLag = TimeSpan.FromHours(1) }));

        await AssertCopiesAsync(west, east, Site.Link);
        Assert.All([east, west], site => Assert.Equal(TimeSpan.FromHours(1), site.Status.Links[0].Arbiter!.MaxLag));
        await west.Links.SwitchoverAsync(Site.Link);
        await west.Links.UpdateAsync(new(Site.Link) { Target = east.Move() });
        await east.Links.UpdateAsync(new(Site.Link) { MaxLag = Timeout.InfiniteTimeSpan });
        await AssertCopiesAsync(east, west, Site.Link);
        Assert.Equal(TimeSpan.MaxValue, west.Status.Links[0].Arbiter!.MaxLag);
    }

    [Fact]
    public async Task A_second_standby_follows_the_promoted_one_and_never_the_replaced_primary_again()
    {
        await using Sites sites = new();
        (Site east, Site west, Site south) = await ThreeAsync(sites);
        await east.Store.PutAsync("shared", "1");
        await west.FollowAsync(east);
        await south.FollowAsync(east, south.From(east, Second));
        RefuseSnapshots(south);
        await south.Links.PauseAsync(Second);
        await RefusedAsync(LinkError.WrongState, south.Links.UpdateAsync(To(west, discards: true)));
        east.IsCutOff = true;
        await west.Links.FailoverAsync(Site.Link);
        await west.Store.PutAsync("new", "1");

        Assert.Null(await south.Links.UpdateAsync(To(west)));

        Assert.True(south.Status.Links is [{ IsPaused: true, Rpo: null }]);
        await south.Links.ResumeAsync(Second);
        await AssertCopiesAsync(south, west, Second);
        (west.IsCutOff, east.IsCutOff) = (true, false);
        await AssertRefusedAsync("knows epoch 2");
        west.IsCutOff = false;
        await east.UntilAsync(status => status.Role == GeoRole.Fenced);
        await AssertRefusedAsync("Fenced");
        await AssertCopiesAsync(south, west, Second);

        async Task AssertRefusedAsync(string reason) => Assert.Matches(reason, (await Assert.ThrowsAsync<LinkException>(
            () => south.Links.UpdateAsync(To(east, discards: true)).WaitAsync(Wait.Patience))).Message);
    }

    [Theory]
    [InlineData("")]
    [InlineData("k")]
    public async Task A_standby_that_is_ahead_needs_consent_and_reports_what_it_discards(string prefix)
    {
        await using Sites sites = new();
        (Site east, Site west, Site south) = await ThreeAsync(sites);
        await west.FollowAsync(east);
        await south.FollowAsync(east, south.From(east, Second) with { Prefix = TestCluster.Bytes(prefix) });
        west.IsCutOff = true;
        await east.Store.PutAsync("k-ahead", "1", durability: WriteDurability.GeoAcked(Second));
        await west.Links.FailoverAsync(Site.Link);
        (east.IsCutOff, west.IsCutOff) = (true, false);
        await west.Store.PutAsync("k-other", "2");

        await RefusedAsync(LinkError.Diverged, south.Links.UpdateAsync(To(west)));
        Assert.Single(west.Status.Links);
        Assert.Equal(await east.DumpAsync(), await south.DumpAsync(prefix));

        // The update survives a restart between the consent and the copy.
        RefuseSnapshots(south);
        using CancellationTokenSource giveUp = new();
        Task interrupted = south.Links.UpdateAsync(To(west, discards: true), giveUp.Token);
        await south.UntilAsync(status => status.IsSeeding);
        await giveUp.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => interrupted);
        await south.RestartAsync();
        Assert.Equal(await east.DumpAsync(), await south.DumpAsync(prefix));
        south.OnMessage = _ => Task.CompletedTask;
        await south.CatchUpAsync(west);

        Assert.Equal("k-ahead", TestCluster.Text((await south.Links.ReadDivergenceAsync(1).SingleAsync()).Key));
        await AssertCopiesAsync(south, west, Second, prefix);
    }

    [Fact]
    public async Task An_unrelated_source_replaces_the_data_only_after_all_of_it_is_in_a_report()
    {
        await using Sites sites = new();
        (Site east, Site west, Site other) = await ThreeAsync(sites);
        await Task.WhenAll(east.Store.PutAsync("k", "east"), other.Store.PutAsync("k", "other"));
        await west.FollowAsync(east, west.From(east, Second));

        await RefusedAsync(LinkError.Diverged, west.Links.UpdateAsync(To(other)));
        Assert.Equal(1, (await west.Links.UpdateAsync(To(other, discards: true)))?.Changes);

        Assert.Equal("east", TestCluster.Text((await west.Links.ReadDivergenceAsync(1).SingleAsync()).Value));
        Assert.Empty(east.Status.Links);
        await AssertCopiesAsync(west, other, Second);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_log_follows_the_promoted_standby(bool isAhead)
    {
        await using Sites sites = new();
        (Site east, Site west, Site south) = await ThreeAsync(sites);
        await east.Log().AppendStringAsync("shared");
        await west.LogLinks().CreateAsync(west.From(east, Second));
        await west.UntilLogAsync(status => !status.IsSeeding);
        west.IsCutOff = true;
        await south.FollowLogAsync(east);
        if (isAhead)
        {
            await east.GeoLog().AppendStringAsync("ahead");
        }
        else
        {
            RefuseSnapshots(south);
        }

        await west.LogLinks().FailoverAsync(Second);
        (east.IsCutOff, west.IsCutOff) = (true, false);

        DivergenceReport? report = await south.LogLinks().UpdateAsync(To(west, isAhead) with { Name = Site.Link });

        long history = (await west.Log().ReadAsync(1).FirstAsync()).HistoryId;
        Assert.Equal(isAhead ? new(1, Site.Link, 2, 2, 1, IsComplete: true) { HistoryId = history } : null, report);
        await south.AssertMirrorsAsync(west);
    }

    [Fact]
    public async Task An_active_active_link_follows_a_peer_to_its_new_address()
    {
        await using Sites sites = new();
        (Site east, Site west, Site other) = await ThreeAsync(sites);
        await JoinAsync(west, east);
        LinkUpdate update = new("m") { Source = east.Move() };
        await east.Store.IncrementAsync("c");

        await RefusedAsync(LinkError.WrongState, JoinAsync(west, east));
        await RefusedAsync(LinkError.WrongCluster, west.Links.UpdateAsync(update with { Source = other.Address }));
        await west.Links.UpdateAsync(update);

        await ExpectAsync("c=1", west);
        await east.Links.RemovePeerAsync("m", west.Cluster.Id);
        await RefusedAsync(LinkError.NotFound, west.Links.UpdateAsync(update));
        east.IsCutOff = true;
        Assert.Matches("--peer-cluster", await west.Links.DeleteWithWarningAsync("m"));
    }

    [Fact]
    public async Task Creating_a_link_again_succeeds_only_if_that_link_exists_at_both_ends()
    {
        await using Sites sites = new();
        (Site east, Site west) = (await sites.AddAsync("east"), await sites.AddAsync("west"));
        await west.FollowAsync(east);
        LinkDefinition link = west.From(east);
        ClusterAddress more = new([.. east.Address.Endpoints, new("http://east:2")]);

        await west.Links.CreateAsync(link);
        await RefusedAsync(LinkError.WrongState, west.Links.CreateAsync(link with { Source = more }));
        await RefusedAsync(LinkError.WrongState, west.Links.CreateAsync(link with { Target = more }));
        await east.Links.DeleteAsync(Site.Link);
        await RefusedAsync(LinkError.NotFound, west.Links.CreateAsync(link));

        await west.Links.UpdateAsync(new(Site.Link) { Source = east.Address });
        await AssertCopiesAsync(west, east, Site.Link);
    }

    [Fact]
    public async Task Commands_that_leave_a_fenced_cluster_unlinked_say_so()
    {
        await using Sites sites = new();
        (Site east, Site west) = (await sites.AddAsync("east"), await sites.AddAsync("west"));
        await west.FollowAsync(east);
        await west.Links.FailoverAsync(Site.Link);
        await east.UntilAsync(status => status.Role == GeoRole.Fenced);

        await RefusedAsync(LinkError.WrongState, east.Links.CreateAsync(east.From(west)));
        await RefusedAsync(LinkError.WrongState, east.Links.ResumeAsync(Site.Link));
        await RefusedAsync(LinkError.WrongState, west.Links.ResumeAsync(Site.Link));
        west.IsCutOff = true;
        Assert.Matches("may still have link", await east.Links.DeleteWithWarningAsync(Site.Link));
    }

    [Fact]
    public async Task A_line_that_cannot_carry_a_full_batch_still_copies_and_merges()
    {
        await using Sites sites = new();
        (Site east, Site west, Site north) = await ThreeAsync(sites);
        Site south = await sites.AddAsync("south");
        west.OnMessage = south.OnMessage = message =>
            message.Length < 40_000 ? Task.CompletedTask : throw new ReplicationException("The line broke.");

        await FillAsync(east);
        await west.FollowAsync(east);
        await JoinAsync(south, north);
        west.IsCutOff = south.IsCutOff = true;
        await Task.WhenAll(FillAsync(east), FillAsync(north));
        west.IsCutOff = south.IsCutOff = false;

        await west.CatchUpAsync(east);
        await Wait.UntilAsync(async () => (await south.DumpAsync()).Length == 20);

        static async Task FillAsync(Site site)
        {
            for (int i = 0; i < 20; i++)
            {
                await site.Store.PutAsync($"r{i}", new byte[5_000]);
            }
        }
    }

    private static async Task<(Site, Site, Site)> ThreeAsync(Sites sites) =>
        (await sites.AddAsync("east"), await sites.AddAsync("west"), await sites.AddAsync("third"));

    private static LinkUpdate To(Site source, bool discards = false) =>
        new(Second) { Source = source.Address, DiscardDivergentWrites = discards };

    private static void RefuseSnapshots(Site site) => site.OnMessage = message =>
        LinkMessage.Decode(message).Seed is null ? Task.CompletedTask : throw new ReplicationException("A snapshot.");

    private static async Task AssertCopiesAsync(Site standby, Site primary, string link, string prefix = "")
    {
        await primary.Store.PutAsync("k-last", "", durability: WriteDurability.GeoAcked(link));
        Assert.Equal(await primary.DumpAsync(prefix), await standby.DumpAsync(prefix));
    }
}
