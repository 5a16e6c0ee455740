using System.Collections.Concurrent;
using Replication.Geo;
using Replication.Geo.State;
using Replication.Tests.Geo.Merging;
using static Replication.Tests.Geo.LinkTests;

namespace Replication.Tests.Geo;

[Trait("Size", "Large")]
public sealed class OlderClusterTests
{
    [Fact]
    public async Task No_link_is_created_with_an_older_cluster()
    {
        await using Sites sites = new();
        (Site east, Site west) = (await sites.AddAsync("east"), await sites.AddAsync("west"));
        Site old = await sites.AddAsync("old");
        old.OnSend = AsRelease04;
        LinkArbiter arbiter = new(old.Address, TestCluster.Store, TimeSpan.FromMinutes(1));

        await RefusedAsync(LinkError.Incompatible, east.Links.CreateAsync(east.From(old)));
        await RefusedAsync(LinkError.Incompatible, old.Links.CreateAsync(old.From(east)));
        await RefusedAsync(LinkError.Incompatible, old.Links.CreateAsync(old.From(east) with { Prefix = new byte[1] }));
        await RefusedAsync(LinkError.Incompatible, west.Links.CreateAsync(west.From(east) with { Arbiter = arbiter }));
        await RefusedAsync(LinkError.Incompatible, ActiveActiveTests.JoinAsync(east, old));
        await RefusedAsync(LinkError.Incompatible, ActiveActiveTests.JoinAsync(old, east));

        Assert.Empty(east.Status.Links);
    }

    [Theory]
    [InlineData("east", "")]
    [InlineData("west", "")]
    [InlineData("west", "k")]
    public async Task A_stored_link_names_an_older_cluster_and_continues_after_its_upgrade(string name, string prefix)
    {
        await using Sites sites = new();
        (Site east, Site west) = (await sites.AddAsync("east"), await sites.AddAsync("west"));
        await west.FollowAsync(east, west.From(east) with { Prefix = TestCluster.Bytes(prefix) });
        (Site old, Site current) = name == "east" ? (east, west) : (west, east);
        ConcurrentBag<LinkCall> streams = [];
        west.OnStream = request =>
        {
            streams.Add(request.Call);
            return request;
        };

        old.OnSend = AsRelease04;
        await current.Host.FindLinks(TestCluster.Store)!.Replica.ChangeAsync(
            state => state.With(state.Links[0] with { IsPeerUpgraded = false, PeerAllowsIndexes = false }), default);
        await west.RestartAsync();
        long revision = (await east.Store.PutAsync("k", "v")).Revision;

        await NamesAsync(current, old);
        Assert.True(west.Status.Revision < revision);

        old.OnSend = null;
        await west.CatchUpAsync(east);
        await Wait.UntilAsync(() => current.Store.Replica.Head is { AreLinksUpgraded: true, AllowsIndexes: true });
        Assert.Equal([LinkCall.StreamChanges], streams.Distinct());
    }

    [Fact]
    public async Task An_older_standby_confirms_no_write_but_still_fences_its_primary()
    {
        await using Sites sites = new();
        (Site east, Site west) = (await sites.AddAsync("east"), await sites.AddAsync("west"));
        await west.FollowAsync(east);
        west.OnSend = AsRelease04;
        await Wait.UntilAsync(() => east.Host.FindLinks(TestCluster.Store)!.Contacts.Peers
            .LastReplyOf(east.Store.Replica.Head!.Geo.Links[0])?.Peer is { AllowsIndexes: false });

        KeyValueWriteResult write = await east.Store.TryCommitBatchAsync(
            new KeyValueBatch().Put(new byte[1], default), new() { Durability = WriteDurability.GeoAcked(Site.Link) });
        await west.Links.FailoverAsync(Site.Link);

        Assert.Equal((WriteOutcome.Rejected, RejectReason.CopyRuleUnmet), (write.Outcome, write.Reason));
        await east.UntilAsync(status => status.Role == GeoRole.Fenced);
    }

    [Fact]
    public async Task An_older_arbiter_keeps_the_primary_writable_but_allows_no_switchover()
    {
        await using Sites sites = new();
        (Site east, Site west) = (await sites.AddAsync("east"), await sites.AddAsync("west"));
        Site third = await sites.AddAsync("third");
        LinkArbiter arbiter = new(third.Address, TestCluster.Store, TimeSpan.FromSeconds(10));
        await west.FollowAsync(east, west.From(east) with { Arbiter = arbiter });

        third.OnSend = AsRelease04;

        await RefusedAsync(LinkError.Incompatible, west.Links.SwitchoverAsync(Site.Link));
        await NamesAsync(west, third);
        Assert.Equal(WriteOutcome.Committed, (await east.Store.PutAsync("k", "v")).Outcome);
    }

    [Fact]
    public async Task An_older_active_active_peer_is_named()
    {
        await using Sites sites = new();
        (Site east, Site west) = (await sites.AddAsync("east"), await sites.AddAsync("west"));
        await ActiveActiveTests.JoinAsync(west, east);

        west.OnSend = AsRelease04;

        await NamesAsync(east, west);
    }

    private static Task NamesAsync(Site site, Site old) => site.UntilAsync(status =>
        status.Links[0].Error is { } error && error.Contains("release 0.5", StringComparison.Ordinal)
        && error.Contains(old.Address.Endpoints[0].Host, StringComparison.Ordinal));

    private static LinkMessage AsRelease04(LinkMessage message) => message with
    {
        Sender = message.Sender is { } sender ? sender with { AllowsIndexes = false } : null,
        Profile = message.Profile is { } profile ? profile with { AllowsIndexes = false } : null,
        End = message.End is { } end ? end with { PeerAllowsIndexes = false } : null,
        Claim = message.Claim is { } claim ? claim with { Attempt = 0 } : null,
        Batch = message.Batch is { } batch ? batch with { EndProof = null } : null,
    };
}
