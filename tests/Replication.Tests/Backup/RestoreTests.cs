using Replication.Backup;
using Replication.Cluster.Nodes.Shell;
using Replication.Geo;
using Replication.Hosting;
using Replication.Kv.History;
using Replication.Storage.Identity;
using Replication.Tests.Geo;
using Replication.Tests.Geo.Merging;
using Replication.Tests.Kv.Revisions;
using Replication.Tests.StateMachines;

namespace Replication.Tests.Backup;

public sealed class RestoreTests : BackupTestBase
{
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Every_kind_of_group_is_restored(bool fromFormat1Fixture)
    {
        if (fromFormat1Fixture)
        {
            // Each line has a file's name and content. Never rewrite it: add a fixture for a new format.
            foreach (string line in File.ReadLines(Path.Combine(AppContext.BaseDirectory, "Backup/format1.golden.txt")))
            {
                await Location.CreateAsync(line.Split(' ')[0], Convert.FromBase64String(line.Split(' ')[1]));
            }
        }
        else
        {
            await WriteTwoBackupsAsync();
        }

        IReadOnlyList<BackupInfo> backups = await BackupArchive.VerifyAsync(Location);
        Assert.Equal([false, true], backups.Select(backup => backup.Groups[0].IsIncremental));
        ReplicaHost host = await RestoreAsync();
        Assert.Equal(
            ["a leased 2 2 1 1", "b leased 4 4 1 2", "k b 3 5 2 0"], await DumpAsync(host.KeyValueStore("kv")));
        Assert.Equal(3, (await host.ReplicatedLog("log").AppendAsync(TestCluster.Bytes("c"))).Position);
        Assert.Equal("abc"u8.ToArray(), await LogOfAsync(host));
        Assert.Equal("ab"u8.ToArray(), await CommandsOfAsync(host, "machine"));

        ReplicaHost rewound = await RestoreAsync(new() { Revision = 2 });
        Assert.Equal(["a leased 2 2 1 1"], await DumpAsync(rewound.KeyValueStore("kv")));
    }

    [Fact]
    public async Task Any_revision_or_time_is_restored_exactly()
    {
        Random random = new(54);
        long lease = (await Store.GrantLeaseAsync(TimeSpan.FromHours(1))).Id;
        List<StorePosition> points = [];
        for (int round = 0; round < 4; round++)
        {
            for (int i = 0; i < 30; i++)
            {
                string value = new((char)('A' + i), random.Next(4000));
                points.Add((await Store.CommitAsync(new KeyValueTransaction().Then(
                    TxnOperation.Put($"k{random.Next(9)}", value, leaseId: random.Next(2) * lease),
                    TxnOperation.Put($"k{random.Next(9)}", "", TimeSpan.FromHours(2)),
                    TxnOperation.Delete($"k{random.Next(9)}")))).Position);
            }

            await BackUpAsync(incremental: true);
        }

        foreach (int at in (int[])[29, 30, 59, 75, 100, 119])
        {
            (long revision, HybridTimestamp time) = (points[at].Revision, points[at].Timestamp);
            RestoreOptions options = at % 2 == 0 ? new() { Timestamp = time } : new() { Revision = revision };
            IKeyValueStore store = (await RestoreAsync(options)).KeyValueStore("kv");
            Assert.Equal(await DumpAsync(Store, ReadConsistency.Snapshot(revision)), await DumpAsync(store));
            ReadConsistency past = ReadConsistency.Snapshot(points[at - 5].Timestamp);
            Assert.Equal(await DumpAsync(Store, past), await DumpAsync(store, past));
            Assert.Equal(revision + RevisionGaps.Step + 1, (await store.PutAsync("next", "")).Revision);
        }
    }

    [Fact]
    public async Task Logs_and_machines_have_nothing_after_the_time()
    {
        await WriteTwoBackupsAsync();
        HybridTimestamp time = (await Source.ReplicatedLog("log").ReadAsync(2).FirstAsync()).Timestamp;
        ReplicaHost host = await RestoreAsync(new() { Timestamp = new(time.Value - (1 << 16)) });
        Assert.Equal("a"u8.ToArray(), await LogOfAsync(host));
        Assert.Equal("a"u8.ToArray(), await CommandsOfAsync(host, "machine"));
    }

    [Theory]
    [InlineData(null, 2)]
    [InlineData(9, 9)]
    public async Task Nothing_that_was_issued_after_the_backup_is_valid(int? epoch, int expected)
    {
        TransactionResult kept = await Store.PutAsync("k", "kept");
        await BackUpAsync();
        TransactionResult lost = await Store.PutAsync("k", "lost");
        long lostLease = (await Store.GrantLeaseAsync(TimeSpan.FromHours(1))).Id;

        KeyValueStore store = (await RestoreAsync(new() { Epoch = epoch })).KeyValueStore("kv");
        Assert.Equal("kept", await store.GetStringAsync("k", ReadConsistency.Session(kept.SessionToken)));
        TransactionResult next = await store.PutAsync("k", "next");
        long gap = (expected - 1) * RevisionGaps.Step;
        Assert.Equal((lost.Revision + gap, expected), (next.Revision, next.Position.Epoch));
        KeyValueStoreException error = await Assert.ThrowsAsync<KeyValueStoreException>(
            () => store.GetStringAsync("k", ReadConsistency.Session(lost.SessionToken)));
        Assert.Equal(StoreError.SessionLost, error.Error);
        Assert.True((await store.GrantLeaseAsync(TimeSpan.FromHours(1))).Id > lostLease);
        Assert.True((await store.GetAsync("k")).Version.Value > 1L << 40);
    }

    [Fact]
    public async Task Leases_keep_their_keys_and_revoked_ones_stay_revoked()
    {
        long unused = (await Store.GrantLeaseAsync(TimeSpan.FromHours(3))).Id;
        await WriteTwoBackupsAsync();
        await Store.RevokeLeaseAsync(unused);
        await BackUpAsync(incremental: true);

        Assert.NotNull(await (await RestoreAsync(new() { Backup = 1 })).KeyValueStore("kv").KeepAliveAsync(unused));
        KeyValueStore store = (await RestoreAsync()).KeyValueStore("kv");
        Assert.Null(await store.KeepAliveAsync(unused));
        foreach (long lease in (long[])[unused + 1, unused + 2])
        {
            Assert.Equal(await Store.KeepAliveAsync(lease), await store.KeepAliveAsync(lease));
            Assert.True(await store.RevokeLeaseAsync(lease));
        }

        Assert.Equal(["k b 3 5 2 0"], await DumpAsync(store));
    }

    [Fact]
    public async Task Groups_created_at_run_time_and_stores_without_revisions_are_restored()
    {
        Source = await StartNewAsync(engines: new RevisionGateTests.CustomEngines());
        await Source.CreateGroupAsync(
            new("late", GroupKind.StateMachine) { StateMachineType = "counter", Members = [TestCluster.Member(1)] });
        await Source.StateMachine<CountingMachine>("late").ProposeAsync(TestCluster.Bytes("x"));
        await Store.PutAsync(TestCluster.Bytes("k"), TestCluster.Bytes("v"));
        await BackUpAsync();

        ReplicaHost host = await RestoreAsync();
        Assert.Equal("v", await host.KeyValueStore("kv").GetStringAsync("k"));
        Assert.Equal("x"u8.ToArray(), await CommandsOfAsync(host, "late"));
    }

    [Fact]
    public async Task A_hold_bridges_the_retention_limit_until_the_next_backup()
    {
        Source = await StartNewAsync(store => store.MaxHistoryBytes = 1 << 20);
        await BackUpAsync();
        await OverflowAsync();
        await Source.BackupAsync(Location, new() { Incremental = true, HoldDuration = TimeSpan.Zero });
        Assert.Equal(await DumpAsync(Store), await DumpAsync((await RestoreAsync()).KeyValueStore("kv")));

        await OverflowAsync();
        await FailsAsync(BackupError.FullBackupRequired, "ends at revision 7", BackUpAsync(incremental: true));
        Assert.Equal(3, (await BackUpAsync()).Number);
        Source = await RestoreAsync();
        await FailsAsync(BackupError.FullBackupRequired, "new epoch", BackUpAsync(incremental: true));

        Task OverflowAsync() => Task.WhenAll("abcdef".Select(fill => Store.PutAsync("k", new string(fill, 300_000))));
    }

    [Fact]
    public async Task A_standby_is_restored_as_a_primary_without_links()
    {
        await using Sites sites = new();
        (Site primary, Site standby) = (await sites.AddAsync("east"), await sites.AddAsync("west"));
        await primary.Store.PutAsync("seeded", "1", TimeSpan.FromHours(1));
        await standby.FollowAsync(primary);
        await standby.Host.BackupAsync(Location);
        await primary.Store.PutAsync("shipped", "2");
        await standby.CatchUpAsync(primary);
        await standby.Host.BackupAsync(Location, new() { Incremental = true });

        ReplicaHost host = await RestoreAsync();
        Assert.True(await host.Links(TestCluster.Store).GetStatusAsync() is { Role: GeoRole.Primary, Links: [] });
        Assert.Equal(await DumpAsync(primary.Store), await DumpAsync(host.KeyValueStore(TestCluster.Store)));
        Assert.Equal(
            RevisionGaps.Step + 4, (await host.KeyValueStore(TestCluster.Store).PutAsync("own", "3")).Revision);
    }

    // A standby refuses a source in an earlier epoch.
    [Fact]
    public async Task A_store_and_a_log_keep_the_epoch_of_their_links()
    {
        await using Sites sites = new();
        (Site east, Site west) = (await sites.AddAsync("east"), await sites.AddAsync("west"));
        await west.FollowAsync(east);
        await west.FollowLogAsync(east);
        await west.Links.SwitchoverAsync(Site.Link);
        await west.LogLinks().SwitchoverAsync(Site.Link);
        await west.Host.BackupAsync(Location);

        ReplicaHost host = await RestoreAsync();

        Assert.Equal(2, (await host.Links(TestCluster.Store).GetStatusAsync()).Epoch);
        Assert.Equal(2, (await host.Links(LogSites.Name).GetStatusAsync()).Epoch);
    }

    [Fact]
    public async Task A_log_restored_from_its_standby_keeps_the_timestamps_in_format_1()
    {
        await using Sites sites = new();
        (Site primary, Site standby) = (await sites.AddAsync("east"), await sites.AddAsync("west"));
        await primary.AppendManyAsync(3);
        await standby.FollowLogAsync(primary);
        await standby.Host.BackupAsync(Location);

        // The second backup is written in format 1.
        await (await RestoreAsync()).BackupAsync(Location);
        ReplicaHost host = await RestoreAsync();

        Assert.Equal(await primary.Log().RecordsAsync(), await host.ReplicatedLog(LogSites.Name).RecordsAsync());
        Assert.Equal(4, await host.ReplicatedLog(LogSites.Name).AppendStringAsync("own"));
    }

    [Fact]
    public async Task An_active_active_store_is_restored_with_plain_keys()
    {
        await using Sites sites = new();
        (Site east, Site west) = (await sites.AddAsync("east"), await sites.AddAsync("west"));
        await ActiveActiveTests.JoinAsync(west, east);
        await east.Store.IncrementAsync("c", 2);
        await east.Host.BackupAsync(Location);
        await west.Store.IncrementAsync("c", 5);
        await ActiveActiveTests.ExpectAsync("c=7", east);
        await east.Host.BackupAsync(Location, new() { Incremental = true });

        KeyValueStore store = (await RestoreAsync()).KeyValueStore(TestCluster.Store);

        Assert.Equal(("7", 8), (await store.GetStringAsync("c"), await store.IncrementAsync("c")));
    }

    [Fact]
    public async Task A_restored_node_needs_no_bootstrap_and_refuses_the_old_incarnation()
    {
        InMemoryFileSystem disk = new();
        await BackUpAsync();
        await RestoreToAsync(disk);
        Assert.Null(FoundingDirectory.Open(disk, IdentityFile.Read(disk).Identity, [TestCluster.Member(1)]));
        using DataDirectory directory = DataDirectory.OpenOffline(disk);
        Assert.False(directory.TryEnterIncarnation(1) || directory.TryEnterIncarnation(2));
    }

    private static ValueTask<byte[]> LogOfAsync(ReplicaHost host) =>
        host.ReplicatedLog("log").ReadAsync(1).Select(record => record.Value.Span[0]).ToArrayAsync();

    private static ValueTask<byte[]> CommandsOfAsync(ReplicaHost host, string group) =>
        host.StateMachine<CountingMachine>(group).QueryAsync(machine => machine.Commands.SelectMany(c => c).ToArray());
}
