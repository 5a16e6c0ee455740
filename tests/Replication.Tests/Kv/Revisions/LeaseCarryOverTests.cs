using Replication.Hosting;
using Replication.Kv.History;
using Replication.Kv.Leases;
using Replication.Kv.Machine;
using Replication.Kv.Shell;
using Replication.Storage.Engine;
using Replication.Storage.Engine.Snapshots;
using Replication.Testing.Conformance.Stores;
using Replication.Tests.Backup;
using Replication.Tests.Geo;
using static Replication.TxnOperation;
using static Replication.Testing.Conformance.Stores.StoreSteps;

namespace Replication.Tests.Kv.Revisions;

/// <summary>What a restore, a promotion and a recovery do to the time that keys have left.</summary>
[Trait("Size", "Large")]
public sealed class LeaseCarryOverTests : BackupTestBase
{
    private static readonly DateTimeOffset Future = new(2999, 1, 1, 0, 0, 0, TimeSpan.Zero);

    [Theory]
    [InlineData(false, false)]
    [InlineData(true, false)]
    [InlineData(true, true)]
    public async Task A_restore_restarts_only_what_may_have_been_renewed(bool incremental, bool isInFullBackup)
    {
        KeyValueStore source = Source.KeyValueStore("kv");
        await source.SetAsync("first", "");
        await (isInFullBackup ? Task.CompletedTask : BackUpAsync());
        await WriteKeysAsync(source);
        await (isInFullBackup ? BackUpAsync() : Task.CompletedTask);
        await RenewAndAgeAsync(source);
        await BackUpAsync(incremental);

        Assert.Equal("55 60 60", await MinutesLeftAsync((await RestoreAsync()).KeyValueStore("kv")));
    }

    [Theory]
    [InlineData(true, "55 60 60")]
    [InlineData(false, "60 60 60")]
    public async Task A_restore_to_before_a_delete_does_not_miss_the_keys_renewal(bool writesFirst, string expected)
    {
        KeyValueStore source = Source.KeyValueStore("kv");
        await WriteKeysAsync(source);
        await AgeAsync(source);
        await BackUpAsync();
        await source.KeepAliveAsync((await source.ReadAsync("renewed")).LeaseId);
        await (writesFirst ? source.SetAsync("other", "") : Task.CompletedTask);
        await source.RunAsync(Delete("renewed"));
        long deleted = (await BackUpAsync(incremental: true)).Groups[0].Position.Revision;

        ReplicaHost restored = await RestoreAsync(new() { Revision = deleted - 1 });

        Assert.Equal(expected, await MinutesLeftAsync(restored.KeyValueStore("kv")));
    }

    [Theory]
    [InlineData(true, "55 55 55")]
    [InlineData(false, "60 60 60")]
    public async Task Only_a_switchover_knows_every_renewal(bool isSwitchover, string expected)
    {
        await using Sites sites = new();
        (Site east, Site west) = (await sites.AddAsync("east"), await sites.AddAsync("west"));
        await WriteKeysAsync(east.Store);
        await west.FollowAsync(east);
        await RenewAndAgeAsync(east.Store);

        await (isSwitchover ? west.Links.SwitchoverAsync(Site.Link) : west.Links.FailoverAsync(Site.Link));

        Assert.Equal(expected, await MinutesLeftAsync(west.Store));
    }

    [Fact]
    public async Task A_switchover_and_its_return_carry_renewals_and_leases_without_keys()
    {
        await using Sites sites = new();
        (Site east, Site west) = (await sites.AddAsync("east"), await sites.AddAsync("west"));
        await west.FollowAsync(east);
        for (int batch = 0; batch < 40; batch++)
        {
            await east.Store.RunAsync([.. Enumerable.Range(0, 500).Select(i => Put($"{batch}/{i}", "", Hour))]);
        }

        await WriteKeysAsync(east.Store);
        long keyless = (await east.Store.GrantLeaseAsync(Hour)).Id;
        await RenewAndAgeAsync(east.Store);
        await west.CatchUpAsync(east);
        await west.Links.SwitchoverAsync(Site.Link);

        Assert.True(await west.Store.RevokeLeaseAsync(keyless));
        await RenewAndAgeAsync(west.Store);
        await east.CatchUpAsync(west);
        await east.Links.SwitchoverAsync(Site.Link);

        Assert.Equal("50 55 50", await MinutesLeftAsync(east.Store));
        Assert.Null(await east.Store.GetLeaseAsync(keyless));

        // The former primary no longer learns of keep-alives.
        await west.Host.BackupAsync(Location);
        Assert.Equal("60 60 60", await MinutesLeftAsync((await RestoreAsync()).Kv()));
    }

    [Fact]
    public async Task A_restart_keeps_the_time_left_and_a_quorum_recovery_restarts_it()
    {
        await using TestCluster cluster = await StoreClusters.StartAsync(3);
        await WriteKeysAsync(await cluster.KvAsync());
        await RenewAndAgeAsync(await cluster.KvAsync());
        await cluster.RestartAllAsync();
        ReplicaHost survivor = await cluster.FollowerAsync();
        Assert.Equal("55 55 55", await MinutesLeftAsync(survivor.Kv()));
        await cluster.StopAllAsync();

        int node = survivor.NodeId.Value;
        QuorumRecovery.Execute(cluster.DiskOf(node), TestCluster.ClusterId, "test", [TestCluster.Store]);
        KeyValueStore store = (await cluster.StartNodeAsync(node)).Kv();
        await store.SetAsync("first", "");

        Assert.Equal("60 60 60", await MinutesLeftAsync(store));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_restore_does_not_bring_back_a_key_whose_ttl_has_passed_since_the_backup(bool incremental)
    {
        KeyValueStore source = Source.KeyValueStore("kv");
        await source.SetAsync("first", "");
        await (incremental ? BackUpAsync() : Task.CompletedTask);
        await WriteKeysAsync(source);
        await source.RunAsync(Put("later", "", 4 * Hour));
        await Wait.UntilAsync(() => source.Replica.Head!.Anchor!.IsAgreed);
        await BackUpAsync(incremental);
        InMemoryFileSystem disk = new();
        await RestoreToAsync(disk);
        SkippingClock clock = new();
        clock.Shift(2 * Hour);

        ReplicaHost restored = await StartAsync(disk, time: clock);

        Assert.Equal("deadline= first= later= shared=", await restored.KeyValueStore("kv").DumpAsync());
    }

    [Fact]
    public async Task After_a_quorum_recovery_the_outage_counts_only_for_keys_that_were_never_renewed()
    {
        SkippingClock clock = new();
        await using TestCluster cluster = await StoreClusters.StartAsync(3, time: clock);
        KeyValueStore store = await cluster.KvAsync();
        await WriteKeysAsync(store);
        await store.KeepAliveAsync((await store.ReadAsync("renewed")).LeaseId);
        await Wait.UntilAsync(() => store.Replica.Head!.Anchor!.IsAgreed);
        int node = store.Replica.Node.Value;
        await cluster.StopAllAsync();
        clock.Shift(2 * Hour);

        QuorumRecovery.Execute(cluster.DiskOf(node), TestCluster.ClusterId, "test", [TestCluster.Store]);

        Assert.Equal("deadline= renewed= shared=", await (await cluster.StartNodeAsync(node)).Kv().DumpAsync());
    }

    private static async Task WriteKeysAsync(KeyValueStore store) => await store.RunAsync(
        Put("plain", "", Hour), Put("renewed", "", Hour), PutUntil("deadline", "", Future),
        Put("shared", "", leaseId: (await store.GrantLeaseAsync(Hour)).Id));

    private static async Task RenewAndAgeAsync(KeyValueStore store)
    {
        await store.KeepAliveAsync((await store.ReadAsync("renewed")).LeaseId);
        await AgeAsync(store);
    }

    // Commits the ticks of five minutes.
    private static async Task AgeAsync(KeyValueStore store)
    {
        for (long end = store.Replica.Head!.LeaseClock + 300_000; store.Replica.Head.LeaseClock < end;)
        {
            var tick = StoreCommand.Of(StoreCommandKind.AdvanceLeaseClock, store.Replica.Head.LeaseClock, 5000, 5000);
            await new StoreWriter(store.Replica).ExecuteAsync(tick, stamp: null, "a tick", default);
        }
    }

    private static void ExpectIndexedLeases(KeyValueStore store)
    {
        using var state = (EngineSnapshot)store.Replica.Duties!.Machine.RevisionEngine!.CaptureSnapshot();
        byte[] from = [(byte)LeaseOrder.LeaseClock];
        byte[] before = [(byte)LeaseOrder.WallClock + 1];
        Assert.Equal(
            state.Rows(SystemTable.Leases).Select(LeaseRow.Of).OrderBy(lease => lease.Deadline ?? lease.ExpiresAt)
                .Select(lease => lease.Fields),
            state.Rows(KeySpace.Local, from, before).Select(row => row.Revisions));
    }

    private static async Task<string> MinutesLeftAsync(KeyValueStore store)
    {
        Assert.Equal(Future, (await store.GetExpiryAsync("deadline")).Lease?.ExpiresAt);
        ExpectIndexedLeases(store);
        KeyExpiry[] keys = await Task.WhenAll(
            store.GetExpiryAsync("plain"), store.GetExpiryAsync("renewed"), store.GetExpiryAsync("shared"));
        return string.Join(' ', keys.Select(key => 5 * Math.Round(key.Lease!.Value.Remaining.TotalMinutes / 5)));
    }
}
