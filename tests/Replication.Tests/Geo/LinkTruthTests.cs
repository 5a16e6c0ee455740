using Replication.Geo;
using Replication.Geo.State;
using Replication.Kv.History;
using Replication.Patterns.Transfer;

namespace Replication.Tests.Geo;

/// <summary>What links do after an operator's second step. The simulator's scenarios cover rollbacks.</summary>
[Trait("Size", "Large")]
public sealed class LinkTruthTests : IAsyncLifetime
{
    private readonly Sites _sites = new();

    public ValueTask InitializeAsync() => ValueTask.CompletedTask;

    public async ValueTask DisposeAsync() => await _sites.DisposeAsync();

    [Fact]
    public async Task A_replaced_primary_fails_back_under_another_name_when_its_own_is_taken()
    {
        Site[] sites = await Task.WhenAll(_sites.AddAsync("east"), _sites.AddAsync("west"), _sites.AddAsync("south"));
        (Site east, Site west, Site south) = (sites[0], sites[1], sites[2]);
        await west.FollowAsync(east);
        east.IsCutOff = true;
        await east.Store.PutAsync("lost", "1");
        await west.Links.FailoverAsync(Site.Link);
        await west.Links.DeleteAsync(Site.Link);
        await south.FollowAsync(west);

        east.IsCutOff = false;
        await east.UntilAsync(status => status.Role == GeoRole.Fenced);
        DivergenceReport? report = await east.Links.FailbackAsync(Site.Link);

        Assert.Equal(1, report!.Changes);
        Assert.Matches("^dr-[0-9a-f]{8}$", Assert.Single(east.Status.Links).Name);
        await west.Store.PutAsync("kept", "1", durability: WriteDurability.GeoAcked(Site.Link));
        Assert.Single(await south.DumpAsync());
    }

    [Fact]
    public async Task A_second_primary_claims_no_copy_in_a_cluster_that_follows_the_first()
    {
        Site[] sites = await Task.WhenAll(_sites.AddAsync("east"), _sites.AddAsync("west"), _sites.AddAsync("south"));
        (Site east, Site west, Site south) = (sites[0], sites[1], sites[2]);
        await west.FollowAsync(east);
        await south.FollowAsync(east, south.From(east, "second"));
        east.IsCutOff = true;
        await Task.WhenAll(west.Links.FailoverAsync(Site.Link), south.Links.FailoverAsync("second"));
        await south.Store.PutAsync("own", "1");
        east.IsCutOff = false;
        await east.UntilAsync(status => status.Role == GeoRole.Fenced);
        await east.Links.FailbackAsync(Site.Link);
        await west.UntilAsync(status => status.Links is [{ Rpo: not null, Error: null }]);

        await south.UntilAsync(status => status.Links is
            [{ PeerRole: GeoRole.Standby, Rpo: null, Lag: null, Error: { } error }]
            && error.Contains("follows http://west", StringComparison.Ordinal));
        WriteFailedException refusal = await Assert.ThrowsAsync<WriteFailedException>(
            () => south.Store.PutAsync("copied", "1", durability: WriteDurability.GeoAcked("second")));
        Assert.Equal((WriteOutcome.Rejected, RejectReason.CopyRuleUnmet), (refusal.Outcome, refusal.Reason));
        Assert.Contains("follows http://west", refusal.Message, StringComparison.Ordinal);

        // The error gives these steps.
        await south.Links.DeleteAsync("second");
        await south.Links.CreateAsync(south.From(west, "second") with { DiscardDivergentWrites = true });
        Assert.Equal(1, Assert.Single(south.Status.Reports).Changes);
    }

    [Fact]
    public async Task An_edge_reports_what_it_discards_and_keeps_following()
    {
        Site[] sites = await Task.WhenAll(_sites.AddAsync("east"), _sites.AddAsync("west"), _sites.AddAsync("shop"));
        (Site east, Site west, Site shop) = (sites[0], sites[1], sites[2]);
        await west.FollowAsync(east);
        await shop.FollowAsync(east, shop.From(east, "shop") with { Prefix = "s/"u8.ToArray() });
        await west.Links.PauseAsync(Site.Link);
        await east.Store.PutAsync("other", "1");
        await east.Store.PutAsync("s/lost", "1", durability: WriteDurability.GeoAcked("shop"));

        await west.Links.FailoverAsync(Site.Link);
        await west.Store.PutAsync("s/new", "1");
        await shop.UntilAsync(status => status is { Reports.Count: 1, IsSeeding: false, Role: GeoRole.Standby });

        DivergentChange lost = Assert.Single(await shop.Links.ReadDivergenceAsync(1).ToListAsync());
        Assert.Equal("s/lost", TestCluster.Text(lost.Key));
        await Wait.UntilAsync(async () => await shop.DumpAsync("s/") is [var key] && key.StartsWith("s/new", default));
    }

    [Fact]
    public async Task Limits_are_checked_after_the_creation_too()
    {
        int valueBytes = 1 << 20;
        Site east = await _sites.AddAsync("east", configure: options => options.KeyValue.ValueBytesMax = 1 << 20);
        Site west = await _sites.AddAsync("west", configure: options => options.KeyValue.ValueBytesMax = valueBytes);
        await west.FollowAsync(east);

        valueBytes /= 2;
        await west.RestartAsync();

        foreach (Site site in (Site[])[east, west])
        {
            await site.UntilAsync(status => status.Links[0].Error?.Contains("ValueBytesMax is 524288") == true);
        }

        LinkException error = await Assert.ThrowsAsync<LinkException>(() => west.Links.SwitchoverAsync(Site.Link));
        Assert.Equal((LinkError.Incompatible, GeoRole.Primary), (error.Error, east.Status.Role));
    }

    [Fact]
    public async Task A_standby_without_space_refuses_a_switchover_and_its_primary_says_so()
    {
        bool isFull = false;
        Site east = await _sites.AddAsync("east");
        Site west = await _sites.AddAsync(
            "west", configure: options => options.DiskReserveBytes = isFull ? long.MaxValue / 2 : 16 << 20);
        await west.FollowAsync(east);
        isFull = true;
        await west.RestartAsync();

        LinkException error = await Assert.ThrowsAsync<LinkException>(() => west.Links.SwitchoverAsync(Site.Link));

        Assert.Matches("DiskFull", error.Message);
        await east.Store.PutAsync("order", "1");
        await east.UntilAsync(status => status.Links[0].Error?.Contains("cannot copy") == true);
    }

    [Fact]
    public async Task A_cluster_that_holds_the_upgrade_is_linked_in_both_directions()
    {
        Site east = await _sites.AddAsync("east");
        Site west = await _sites.AddAsync("west", configure: at => at.HoldUpgrade = true);
        await west.FollowAsync(east);

        foreach ((Site from, Site to) in ((Site, Site)[])[(east, west), (west, east), (east, west)])
        {
            await from.Store.PutAsync($"{from.Status.Epoch}", "1", durability: WriteDurability.GeoAcked(Site.Link));
            await to.Links.SwitchoverAsync(Site.Link);
            await from.CatchUpAsync(to);
        }

        Assert.Equal(3, (await east.DumpAsync()).Length);
    }

    [Fact]
    public async Task An_import_does_not_wait_for_a_standby()
    {
        (Site east, Site west) = (await _sites.AddAsync("east"), await _sites.AddAsync("west"));
        await west.FollowAsync(east);
        int attempts = 0;

        await Assert.ThrowsAsync<NotPrimaryException>(
            () => Import.RetryAsync(() => west.Store.PutAsync($"{++attempts}", ""), default));

        Assert.Equal(1, attempts);
    }

    [Fact]
    public void A_primary_that_was_recovered_while_draining_resumes_only_by_a_promotion()
    {
        Link link = new(Site.Link, 1, new([]), new([]), []);
        StoreHead head = new()
        {
            Incarnation = 1,
            Geo = new(2, GeoRole.Draining, 1, [link], []) { SourceName = link.Name, Attempt = 1 },
        };
        PeerState standby = new(GeoRole.Standby, 1, new([], 0, 0)) { Abandoned = 1 };
        Assert.True(LinkRules.IsCalledOff(head.Geo, link, standby));

        head.Recovered(incarnation: 2);

        Assert.False(LinkRules.IsCalledOff(head.Geo, link, standby));
    }

    [Fact]
    public void Two_histories_share_exactly_the_positions_before_their_fork()
    {
        for (int seed = 0; seed < 500; seed++)
        {
            Random random = new(seed);
            (HistorySegment[] trunk, long fork) = Grow([], 0, random.Next(1, 20));
            (HistorySegment[] one, long oneEnd) = Grow(trunk, fork, random.Next(0, 5));
            (HistorySegment[] other, long otherEnd) = Grow(trunk, fork, random.Next(1, 5));

            // A copy that has received one branch in pieces has the same identity.
            HistorySegment[] copy = HistorySegments.Anonymous;
            for (long at = 0; at < oneEnd;)
            {
                long next = random.NextInt64(at + 1, oneEnd + 1);
                (copy, at) = (HistorySegments.Continue(copy, HistorySegments.Between(one, at, next)!), next);
            }

            Assert.Equal(one, copy);
            Assert.Equal(fork, HistorySegments.CommonThrough(copy, other, Math.Min(oneEnd, otherEnd), 0));

            (HistorySegment[], long) Grow(HistorySegment[] segments, long end, int terms)
            {
                for (; terms > 0; terms--)
                {
                    segments = HistorySegments.Begin(segments, random.NextInt64(1, long.MaxValue), end);
                    end += terms == 1 ? random.Next(1, 9) : random.Next(3);
                }

                return (segments, end);
            }
        }
    }
}
