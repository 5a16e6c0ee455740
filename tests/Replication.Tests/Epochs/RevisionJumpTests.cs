using Replication.Backup;
using Replication.Geo;
using Replication.Hosting;
using Replication.Kv.EtcdMode.Shell;
using Replication.Kv.History;
using Replication.Storage.Identity;
using Replication.Tests.Backup;
using Replication.Tests.Catalog;
using Replication.Tests.Geo;
using Replication.Tests.Kv.Revisions;

namespace Replication.Tests.Epochs;

[Trait("Size", "Large")]
public sealed class RevisionJumpTests : BackupTestBase
{
    private const long Step = 1L << 36;

    [Fact]
    public async Task A_failover_jumps_and_the_failback_reports_the_lost_writes()
    {
        await using Sites sites = new();
        (Site east, Site west, Site north) =
            (await sites.AddAsync("east"), await sites.AddAsync("west"), await sites.AddAsync("north"));
        await east.Store.Etcd.EnableAsync(default);
        long cut = await PutAsync(east.Store, "kept");
        await west.FollowAsync(east);
        await north.FollowAsync(east, north.From(east, "other"));
        await north.Links.PauseAsync("other");
        Assert.False(Serves(west.Store));
        east.IsCutOff = true;
        long lost = await PutAsync(east.Store, "lost");

        Assert.Equal(cut, (await west.Links.FailoverAsync(Site.Link)).Cut);

        Assert.True(Serves(west.Store));
        Assert.Empty((await west.Store.ReadChangesAsync(new(KeyRange.All) { FromRevision = cut + Step })).Changes);
        Assert.Equal(cut + Step + 1, await PutAsync(west.Store, "new"));
        await AssertCompactedAsync(west.Store, cut, lost);
        east.IsCutOff = false;
        await east.UntilAsync(status => status.Role == GeoRole.Fenced);
        Assert.False(Serves(east.Store));
        await east.Links.FailbackAsync(Site.Link);
        Assert.Equal(
            [new(1, Site.Link, lost, lost, 1, true) { HistoryId = west.Store.Replica.Head!.Epochs[0].HistoryId }],
            east.Store.Replica.Head!.Geo.Reports);
        await north.Links.ResumeAsync("other");
        foreach (Site standby in (Site[])[east, north])
        {
            await standby.CatchUpAsync(west);
            Assert.Equal(await west.DumpAsync(), await standby.DumpAsync());
        }

        await east.Links.SwitchoverAsync(Site.Link);
        Assert.Equal(cut + Step + 2, await PutAsync(east.Store, "back"));

        // The epoch of the switchover counts in the next jump.
        await east.Links.RaiseEpochAsync(9);
        Assert.Equal(cut + (8 * Step) + 3, await PutAsync(east.Store, "raised"));
    }

    [Fact]
    public async Task A_standby_that_missed_the_mode_compacts_when_it_is_turned_on()
    {
        await using Sites sites = new();
        (Site east, Site west) = (await sites.AddAsync("east"), await sites.AddAsync("west"));
        long cut = await PutAsync(east.Store, "kept");
        await west.FollowAsync(east);
        east.IsCutOff = true;
        await west.Links.FailoverAsync(Site.Link);
        Assert.Equal((cut + Step, false), (west.Status.Revision, Serves(west.Store)));

        await west.Store.Etcd.EnableAsync(default);

        Assert.Equal(cut + Step + 2, await PutAsync(west.Store, "new"));
        await AssertCompactedAsync(west.Store, cut, cut + 1);
    }

    [Fact]
    public async Task A_restore_jumps_and_backups_continue_after_it()
    {
        await Source.KeyValueStore("kv").Etcd.EnableAsync(default);
        long cut = await PutAsync(Store, "kept");
        await BackUpAsync();
        long lost = await PutAsync(Store, "lost");

        Source = await RestoreAsync();

        await AssertCompactedAsync(Store, cut, lost);
        await FailsAsync(BackupError.FullBackupRequired, "new epoch", BackUpAsync(incremental: true));
        await BackUpAsync();
        long point = await PutAsync(Store, "a");
        string[] state = await DumpAsync(Store);
        await PutAsync(Store, "b");
        await BackUpAsync(incremental: true);
        KeyValueStore again = (await RestoreAsync(new() { Revision = point })).KeyValueStore("kv");
        Assert.Equal(state, await DumpAsync(again));
        Assert.Equal((cut + Step + 1, point + Step + 1), (point, await PutAsync(again, "c")));
        await Assert.ThrowsAsync<BackupException>(
            () => RestoreToAsync(new InMemoryFileSystem(), new() { Revision = Step / 2 }));

        ReplicaHost oldest = await RestoreAsync(new() { Backup = 1, Epoch = EpochFloors.Max });
        Assert.InRange(await PutAsync(oldest.KeyValueStore("kv"), "d"), (EpochFloors.Max - 1) * Step, 1L << 52);
    }

    [Theory]
    [InlineData(1, 2)]
    [InlineData(30, 30)]
    public async Task A_recovery_is_served_only_after_its_jump(int chosen, int epoch)
    {
        await using TestCluster cluster = await StoreClusters.StartAsync(1);
        KeyValueStore store = await cluster.KvAsync();
        await store.Etcd.EnableAsync(default);
        long cut = await PutAsync(store, "kept");
        StoreHead before = store.Replica.Head!;
        await cluster.StopAllAsync();

        QuorumRecovery.Execute(cluster.DiskOf(1), TestCluster.ClusterId, "test", chosen, TestCluster.Store);
        store = (await cluster.StartNodeAsync(1)).Kv();

        await Wait.UntilAsync(() => Serves(store));
        Assert.Equal(cut + ((epoch - 1) * Step), store.Replica.Head!.Revision);
        Assert.False(EtcdServing.MayServe(store.Replica, before));
        Assert.Equal(chosen == 1, EtcdServing.MayServe(store.Replica, before with { Incarnation = int.MaxValue }));
        Assert.Equal(epoch, StoreHead.Decode(store.Replica.Head.Encode()).JumpEpoch);
    }

    [Fact]
    public async Task A_store_that_is_created_again_passes_its_predecessor()
    {
        await using TestCluster cluster = await CatalogCluster.StartAsync(TestCluster.Member(1));
        ReplicaHost host = cluster.Node(1);
        foreach (long jumps in (long[])[0, 1])
        {
            await CatalogCluster.CreateAsync(host, "k8s");
            await CatalogCluster.PutAsync(host, "k8s", "v");
            await host.KeyValueStore("k8s").Etcd.EnableAsync(default);
            Assert.Equal(jumps, await PutAsync(host.KeyValueStore("k8s"), "k") / Step);
            await CatalogCluster.DeleteAsync(host, "k8s");
        }
    }

    [Fact]
    public async Task The_lag_of_a_link_leaves_the_jump_out()
    {
        await using Sites sites = new();
        (Site east, Site west) = (await sites.AddAsync("east"), await sites.AddAsync("west"));
        await east.Store.Etcd.EnableAsync(default);
        await west.FollowAsync(east);
        await west.Links.PauseAsync(Site.Link);

        await east.Links.RaiseEpochAsync(5);
        await PutAsync(east.Store, "k");

        await east.UntilAsync(status => status.Links[0].Lag == 1);
    }

    private static bool Serves(KeyValueStore store) =>
        store.Replica.Head is { } head && EtcdServing.MayServe(store.Replica, head);

    private static async Task<long> PutAsync(IKeyValueStore store, string key) =>
        (await store.PutAsync(key, "v")).Revision;

    private static async Task AssertCompactedAsync(IKeyValueStore store, params long[] revisions)
    {
        foreach (long revision in revisions)
        {
            var error = await Assert.ThrowsAsync<KeyValueStoreException>(
                () => store.ReadChangesAsync(new(KeyRange.All) { FromRevision = revision + 1 }).AsTask());
            Assert.Equal(StoreError.Compacted, error.Error);
        }
    }
}
