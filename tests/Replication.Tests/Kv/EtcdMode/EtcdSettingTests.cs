using Replication.Backup;
using Replication.Geo;
using Replication.Hosting;
using Replication.Kv.EtcdMode;
using Replication.Testing.Conformance.Stores;
using Replication.Tests.Backup;
using Replication.Tests.Geo;
using Replication.Tests.Geo.Merging;
using Replication.Tests.Hosting;
using Replication.Tests.Kv.Revisions;

namespace Replication.Tests.Kv.EtcdMode;

/// <summary>Where etcd mode travels, and what excludes it.</summary>
public sealed class EtcdSettingTests : BackupTestBase
{
    private const long Lease = long.MaxValue - 1;
    private const long HourMilliseconds = 3_600_000;

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_backup_keeps_the_mode_and_its_chain_survives_compaction(bool incremental)
    {
        await Store.SetAsync("first", "");
        await BackUpAsync();
        await FillAsync(Source.KeyValueStore("kv"));
        await BackUpAsync(incremental);

        await ExpectFilledAsync((await RestoreAsync()).KeyValueStore("kv"));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_link_carries_the_mode_and_compaction(bool isLinkedFirst)
    {
        await using Sites sites = new();
        (Site east, Site west) = (await sites.AddAsync("east"), await sites.AddAsync("west"));
        if (isLinkedFirst)
        {
            await west.FollowAsync(east);
            await Wait.UntilAsync(() => east.Store.Replica.Head!.AreLinksUpgraded);
            await Assert.ThrowsAsync<NotPrimaryException>(() => west.Store.Etcd.EnableAsync(default).AsTask());
        }

        await FillAsync(east.Store);
        await (isLinkedFirst ? west.CatchUpAsync(east) : west.FollowAsync(east));
        await Wait.UntilAsync(() => west.Store.Replica.Head!.CompactedRevision == east.Status.Revision);
        await west.Links.FailoverAsync(Site.Link);

        await ExpectFilledAsync(west.Store);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_former_primary_learns_that_a_lease_id_was_granted_again(bool hasKeys)
    {
        await using Sites sites = new();
        (Site east, Site west) = (await sites.AddAsync("east"), await sites.AddAsync("west"));
        await east.Store.Etcd.EnableAsync(default);
        await east.Store.Etcd.GrantAsync(Lease, HourMilliseconds / 2, null, default);
        await west.FollowAsync(east);
        await west.Links.SwitchoverAsync(Site.Link);
        await west.Store.Etcd.RevokeAsync(Lease, default);
        await west.Store.Etcd.GrantAsync(Lease, HourMilliseconds, null, default);
        await west.Store.RunAsync(TxnOperation.Put("a", "", leaseId: hasKeys ? Lease : 0));
        await east.CatchUpAsync(west);

        await (hasKeys ? east.Links.FailoverAsync(Site.Link) : east.Links.SwitchoverAsync(Site.Link));

        Assert.Equal(HourMilliseconds, (await east.Store.Etcd.KeepAliveAsync(Lease, default)).Number);
    }

    [Fact]
    public async Task The_mode_and_active_active_links_exclude_each_other()
    {
        await using Sites sites = new();
        (Site a, Site b, Site etcd) = (await sites.AddAsync("a"), await sites.AddAsync("b"), await sites.AddAsync("c"));
        await etcd.Store.Etcd.EnableAsync(default);

        await ExpectIncompatibleAsync(ActiveActiveTests.JoinAsync(etcd, a));
        await ExpectIncompatibleAsync(ActiveActiveTests.JoinAsync(a, etcd));
        Assert.False(a.Store.MergesKeys);
        await ActiveActiveTests.JoinAsync(a, b);
        Assert.Equal(StoreError.NotMergeable, await RefusalAsync(a.Store));
    }

    [Fact]
    public async Task A_custom_engine_is_refused()
    {
        using SingleNode node = new() { Engines = new RevisionGateTests.CustomEngines() };
        await using ReplicaHost host = await node.StartAsync(all => all.KeyValueStores.Add(TestCluster.Store));

        await Assert.ThrowsAsync<NotSupportedException>(() => host.Kv().Etcd.EnableAsync(default).AsTask());
    }

    [Fact]
    public async Task The_leader_warns_when_the_byte_limit_trims_history()
    {
        using TornTailTests.LineLog log = new();
        await using TestCluster cluster =
            await StoreClusters.StartAsync(1, options => options.StoreDefaults.MaxHistoryBytes = 64 << 10);
        cluster.Loggers = log;
        KeyValueStore store = await cluster.RestartAllAsync();
        await store.Etcd.EnableAsync(default);

        await Wait.UntilAsync(async () =>
        {
            await store.SetAsync("a", new string('v', 10_000));
            return log.Lines.Any(line => line.Contains("no etcd client has compacted", StringComparison.Ordinal));
        });
    }

    [Fact]
    public async Task The_leader_warns_when_the_end_of_a_large_lease_discards_history()
    {
        using TornTailTests.LineLog log = new();
        await using TestCluster cluster =
            await StoreClusters.StartAsync(1, options => options.MemoryLimitBytes = 128 << 20);
        cluster.Loggers = log;
        KeyValueStore store = await cluster.RestartAllAsync();
        await store.Etcd.EnableAsync(default);
        await store.Etcd.GrantAsync(Lease, HourMilliseconds, null, default);
        for (byte key = 1; key <= 6; key++)
        {
            EtcdPut put = new(new[] { key }, new byte[EtcdPut.MaxValueBytes]) { Lease = Lease };
            await store.Etcd.ExecuteAsync(put, default);
        }

        await store.Etcd.RevokeAsync(Lease, default);

        await Wait.UntilAsync(
            () => log.Lines.Any(line => line.Contains("no etcd client has compacted", StringComparison.Ordinal)));
    }

    [Fact]
    public async Task Watches_standbys_and_backups_start_over_after_a_delete_that_discards_history()
    {
        await using Sites sites = new();
        Site east = await sites.AddAsync("east", configure: options => options.MemoryLimitBytes = 128 << 20);
        Site west = await sites.AddAsync("west");
        (Source, KeyValueStore store) = (east.Host, east.Store);
        await store.Etcd.EnableAsync(default);
        for (byte key = 1; key <= 6; key++)
        {
            await store.Etcd.ExecuteAsync(new EtcdPut(new[] { key }, new byte[EtcdPut.MaxValueBytes]), default);
        }

        long revision = (await store.SetAsync("kept", "1")).Position.Revision;
        await west.FollowAsync(east);
        await BackUpAsync();
        await using var watch = store.Watch(StoreSteps.AllChanges with { FromRevision = revision });
        await watch.ThroughAsync(revision);

        EtcdDelete delete = new(new(new byte[] { 1 }, new byte[] { 9 }));
        Assert.Equal(6, (await store.Etcd.ExecuteAsync(delete, default)).Count);

        await StoreSteps.RefusedAsync(StoreError.Compacted, () => watch.ThroughAsync(revision + 1));
        await FailsAsync(BackupError.FullBackupRequired, "too large", BackUpAsync(incremental: true));
        await west.CatchUpAsync(east);
        Assert.Single(await west.DumpAsync());
        await BackUpAsync();
        await store.SetAsync("later", "2");
        await BackUpAsync(incremental: true);
        await west.CatchUpAsync(east);
    }

    private static async Task<StoreError> RefusalAsync(KeyValueStore store) =>
        (await Assert.ThrowsAsync<KeyValueStoreException>(() => store.Etcd.EnableAsync(default).AsTask())).Error;

    private static async Task ExpectIncompatibleAsync(Task call) => Assert.Contains(
        "is in etcd mode", (await Assert.ThrowsAsync<LinkException>(() => call)).Message, StringComparison.Ordinal);

    private static async Task FillAsync(KeyValueStore store)
    {
        await store.Etcd.EnableAsync(default);
        await store.Etcd.GrantAsync(Lease, HourMilliseconds, null, default);
        await store.SetAsync("small", "");
        EtcdPut put = new(TestCluster.Bytes("large"), new byte[EtcdPut.MaxValueBytes]) { Lease = Lease };
        await store.Etcd.CompactAsync((await store.Etcd.ExecuteAsync(put, default)).Revision, default);
    }

    private static async Task ExpectFilledAsync(KeyValueStore store)
    {
        KeyValueReadResult large = await store.ReadAsync("large");
        Assert.Equal((true, EtcdPut.MaxValueBytes, Lease), (store.Etcd.IsEnabled, large.Value.Length, large.LeaseId));
        Assert.Equal(1u << 30, (uint)(await store.GrantLeaseAsync(TimeSpan.FromHours(1))).Id);
        Assert.Equal(HourMilliseconds, (await store.Etcd.RevokeAsync(Lease, default)).Number);
        Assert.False((await store.ReadAsync("large")).Found);
    }
}
