using Replication.Geo;
using Replication.Geo.State;

namespace Replication.Tests.Geo;

public sealed class LinkTests
{
    private static readonly ReadConsistency Local = ReadConsistency.ConsistentPrefix;

    [Fact]
    public async Task A_standby_copies_keys_revisions_and_timestamps_and_serves_the_weaker_levels()
    {
        await using Sites sites = new();
        (Site east, Site west) = (await sites.AddAsync("east"), await sites.AddAsync("west"));
        await east.Store.PutAsync("seeded", new byte[1 << 20], ttl: TimeSpan.FromHours(1));
        await west.FollowAsync(east);

        TransactionResult first = await east.Store.PutAsync("a", "1");
        await east.Store.CommitAsync(new KeyValueTransaction().Then(
            TxnOperation.Put("b", new byte[900_000]), TxnOperation.Put("c", new byte[900_000])));
        TransactionResult last = await east.Store.PutAsync("a", "2");

        Assert.Equal("2", await west.Store.GetStringAsync("a", ReadConsistency.Session(last.SessionToken)));
        Assert.Equal("1", await west.Store.GetStringAsync("a", ReadConsistency.Snapshot(first.Revision)));
        Assert.Equal("1", await west.Store.GetStringAsync("a", ReadConsistency.Snapshot(first.Position.Timestamp)));
        Assert.Equal(await east.DumpAsync(), await west.DumpAsync());
        ChangeBatch feed = await west.Store.ReadChangesAsync(new(KeyRange.All) { FromRevision = last.Revision });
        Assert.Equal(last.Position.Timestamp, Assert.Single(feed.Changes).Timestamp);

        await east.Store.PutAsync("a", "3");
        Assert.Equal("3", await west.Store.GetStringAsync("a", ReadConsistency.BoundedStaleness(new TimeSpan(1))));
        Assert.Equal("3", await west.Store.GetStringAsync("a", ReadConsistency.SnapshotNewest(new TimeSpan(1))));
        Assert.Equal("3", await west.Store.GetStringAsync("a", ReadConsistency.Linearizable.WithFallback(Local)));
        await Assert.ThrowsAsync<NotPrimaryException>(() => west.Store.GetStringAsync("a"));
        await Assert.ThrowsAsync<NotPrimaryException>(() => west.Store.IncrementAsync("n"));
        var refusal = await Assert.ThrowsAsync<NotPrimaryException>(() => west.Store.PutStringAsync("a", "x"));
        Assert.Equal(east.Address.Endpoints, refusal.Primary);
    }

    [Fact]
    public async Task A_compacted_cursor_is_replaced_by_a_snapshot_atomically_across_restarts()
    {
        await using Sites sites = new();
        Site east = await sites.AddAsync("east", configure: options =>
            (options.StoreDefaults.MaxHistoryBytes, options.StoreDefaults.MaxHeldHistoryBytes) = (64 << 10, 0));
        Site west = await sites.AddAsync("west", configure: options => options.CheckpointLogBytes = 64 << 10);
        await east.Store.PutAsync("gone", "1");
        await west.FollowAsync(east);
        await east.Links.PauseAsync(Site.Link);
        string[] before = await west.DumpAsync();
        await east.Store.DeleteAsync("gone");
        for (int i = 0; i < 8; i++)
        {
            await east.Store.PutAsync($"k{i}", new byte[600_000]);
        }

        west.OnMessage = bytes =>
            Task.FromResult(west.IsCutOff |= LinkMessage.Decode(bytes).Seed?.Next is [_, (byte)'5']);
        await west.Links.ResumeAsync(Site.Link);
        await west.UntilAsync(status => status.IsSeeding && west.IsCutOff);
        await west.RestartAsync();
        Assert.Equal(before, await west.DumpAsync());

        (west.OnMessage, west.IsCutOff) = (_ => Task.CompletedTask, false);
        await west.CatchUpAsync(east);
        await east.Store.PutAsync("later", new byte[60_000], durability: WriteDurability.GeoAcked(Site.Link));
        await west.RestartAsync();
        Assert.Equal(await east.DumpAsync(), await west.DumpAsync());
    }

    [Fact]
    public async Task An_edge_serves_its_prefix_while_disconnected_and_says_how_stale_it_is()
    {
        await using Sites sites = new();
        (Site hub, Site edge) = (await sites.AddAsync("hub"), await sites.AddAsync("edge"));
        await hub.Store.PutAsync("secret", "1");
        await edge.FollowAsync(hub, edge.From(hub) with { Prefix = TestCluster.Bytes("shop/") });
        await hub.Store.PutAsync("shop/tea", "2", durability: WriteDurability.GeoAcked(Site.Link));
        await Assert.ThrowsAsync<ArgumentException>(
            () => hub.Store.PutAsync("other", "", durability: WriteDurability.GeoAcked(Site.Link)));
        await hub.Store.PutAsync("secret", "2");
        await edge.CatchUpAsync(hub);

        edge.IsCutOff = true;
        await Task.Delay(200);
        Assert.True((await edge.Store.GetAsync("shop/tea", Local)).Staleness >= TimeSpan.FromMilliseconds(190));
        await edge.RestartAsync();

        KeyValueReadResult read = await edge.Store.GetAsync("shop/tea", Local);
        Assert.Equal(("2", null, hub.Status.Revision), (TestCluster.Text(read.Value), read.Staleness, read.Revision));
        Assert.Equal(StoreError.NotReplicated, await ErrorAsync(edge.Store.GetStringAsync("secret", Local)));
        Assert.Equal(StoreError.NotReplicated, await ErrorAsync(edge.DumpAsync()));
        Assert.Equal(StoreError.TooStale, await ErrorAsync(
            edge.Store.GetStringAsync("shop/tea", ReadConsistency.BoundedStaleness(TimeSpan.FromHours(1)))));
        await RefusedAsync(LinkError.WrongState, edge.Links.FailoverAsync(Site.Link));
    }

    [Fact]
    public async Task A_wrong_link_is_refused_and_changes_nothing()
    {
        await using Sites sites = new();
        (Site east, Site west) = (await sites.AddAsync("east"), await sites.AddAsync("west"));
        Site small = await sites.AddAsync("small", configure: options => options.KeyValue.ValueBytesMax = 1000);
        LinkDefinition link = west.From(east);

        await RefusedAsync(LinkError.WrongCluster, west.Links.CreateAsync(west.From(west)));
        await RefusedAsync(LinkError.WrongCluster, west.Links.CreateAsync(link with { Target = small.Address }));
        await RefusedAsync(LinkError.WrongCluster, west.Links.CreateAsync(
            link with { Source = east.Address with { ClusterId = small.Cluster.Id } }));
        await RefusedAsync(LinkError.Incompatible, small.Links.CreateAsync(small.From(east)));
        await west.Store.PutAsync("mine", "1");
        await RefusedAsync(LinkError.NotEmpty, west.Links.CreateAsync(link));
        await RefusedAsync(LinkError.NotFound, west.Links.FailoverAsync("other"));

        Assert.All([east, west, small], site => Assert.Empty(site.Status.Links));
        Assert.Equal("1", await west.Store.GetStringAsync("mine"));
    }

    [Fact]
    public async Task Deleting_a_link_makes_the_standby_independent()
    {
        await using Sites sites = new();
        (Site east, Site west) = (await sites.AddAsync("east"), await sites.AddAsync("west"));
        await east.Store.IncrementAsync("n");
        await west.FollowAsync(east);

        await west.Links.DeleteAsync(Site.Link);

        Assert.Equal((2, 2), (await west.Store.IncrementAsync("n"), await east.Store.IncrementAsync("n")));
        Assert.Empty(east.Status.Links);
    }

    [Fact]
    public async Task A_new_link_does_not_report_the_recovery_point_of_a_deleted_one()
    {
        await using Sites sites = new();
        (Site east, Site west) = (await sites.AddAsync("east"), await sites.AddAsync("west"));
        await east.Store.IncrementAsync("n");
        await west.FollowAsync(east, west.From(east) with { Prefix = TestCluster.Bytes("other") });
        await west.Links.DeleteAsync(Site.Link);
        west.OnMessage = _ => throw new ReplicationException("The snapshot does not arrive.");

        await west.Links.CreateAsync(west.From(east));

        Assert.Null(Assert.Single(west.Status.Links).Rpo);
    }

    internal static async Task<StoreError> ErrorAsync(Task call) =>
        (await Assert.ThrowsAsync<KeyValueStoreException>(() => call)).Error;

    internal static async Task RefusedAsync(LinkError error, Task call) =>
        Assert.Equal(error, (await Assert.ThrowsAsync<LinkException>(() => call)).Error);
}
