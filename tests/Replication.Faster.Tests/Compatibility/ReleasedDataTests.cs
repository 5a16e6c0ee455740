using System.Formats.Tar;
using System.IO.Compression;
using System.Security.Cryptography;
using System.Text;
using System.Text.Json;
using Replication.Hosting;
using Replication.Kv.Machine;
using Replication.Raft.Primitives;
using Replication.Storage.Engine;
using Replication.Storage.Identity;
using Replication.Storage.Migration;
using static Replication.Faster.Tests.Compatibility.FixtureCluster;

namespace Replication.Faster.Tests.Compatibility;

/// <summary>Opens data directories that earlier releases wrote. See docs/contribute/formats.md.</summary>
[Trait("Size", "Large")]
public sealed class ReleasedDataTests(ITestOutputHelper output) : IDisposable
{
    private static readonly string Folder = Path.Combine(AppContext.BaseDirectory, "Compatibility", "fixtures");
    private readonly string _root = Directory.CreateTempSubdirectory("replication-fixture-").FullName;

    public static TheoryData<string> Fixtures => [.. new DirectoryInfo(Folder).GetFiles().Select(file => file.Name)];

    public static TheoryData<string> CutFixtures => PowerCuts.AreAll ? Fixtures : ["ec0e7bde.tar.gz"];

    public void Dispose() => Directory.Delete(_root, recursive: true);

    [Theory]
    [MemberData(nameof(Fixtures))]
    public async Task Every_replica_keeps_its_data_and_sessions_and_takes_new_writes(string fixture)
    {
        FixtureManifest manifest = Extract(fixture);
        List<string> extended;
        await using (FixtureCluster cluster = new(_root, day: 1))
        {
            await cluster.StartAsync();
            await AssertContentsAsync(cluster, manifest.Contents);
            Assert.NotEmpty(manifest.SessionWrites);
            await Assert.AllAsync(cluster.Hosts, each => AssertStreamsAsync(each, manifest.Streams));
            foreach (SessionWrite write in manifest.SessionWrites)
            {
                RequestId retry = new(write.Session, 1, 0);
                Assert.Equal(write.Result, await cluster.WriteAsync(write.Group, write.Number, write.Bytes, retry));
            }

            await NewestLevel.WaitAsync(cluster.Hosts);
            await AssertContentsAsync(cluster, manifest.Contents);
            ReplicaHost host = cluster.Hosts[0];
            await Assert.ThrowsAsync<LogTrimmedException>(async () =>
                await host.ReplicatedLog("log").ReadAsync(FirstLogPosition - 1).ToListAsync());
            await Assert.ThrowsAsync<GroupRemovedException>(() =>
                host.CreateGroupAsync(new GroupDefinition(RemovedGroup, GroupKind.ReplicatedLog)));

            await Task.WhenAll(host.Groups.Select(group => WriteUntilCheckpointAsync(cluster, group)));
            extended = await ReadAllAsync(host);
            Assert.Equal(host.Groups.Count, extended.Except(manifest.Contents).Count());
        }

        await using FixtureCluster restarted = new(_root, day: 2);
        await restarted.StartAsync();
        await AssertContentsAsync(restarted, extended);
    }

    [Theory]
    [MemberData(nameof(Fixtures))]
    public void Offline_inspection_finds_the_checkpoints_the_log_tails_and_the_peers(string fixture)
    {
        Extract(fixture);
        FixtureCluster cluster = new(_root, day: 1);
        foreach (NodeId node in Nodes)
        {
            DataDirectoryInspection found = DataDirectoryInspection.Read(cluster.FilesOf(node), cluster.Defined.Keys);

            Assert.Empty(found.Findings);
            Assert.All(
                ["created-machine", "created-store", "log", "machine", "store"],
                name => Assert.NotEqual(LogId.Zero, found.Groups.Single(group => group.Name == name).Committed));
            Assert.All(
                found.Groups.Where(group => group.Name != "(catalog)"),
                group => Assert.True(group.Last.Index > group.Committed.Index));
            foreach (NodeId other in Nodes.Where(other => other != node))
            {
                using DataDirectory peer = DataDirectory.Open(cluster.FilesOf(other), ClusterId, other);
                Assert.False(peer.TryAcceptPeer(node, Guid.NewGuid(), found.Boots));
                Assert.True(peer.TryAcceptPeer(node, found.Identity.DirectoryId, found.Boots));
            }
        }
    }

    [Theory]
    [MemberData(nameof(Fixtures))]
    public async Task Every_change_of_kind_is_refused_and_modifies_no_file(string fixture)
    {
        Extract(fixture);
        string[] before = HashFiles();
        foreach ((string group, GroupKind actual) in new FixtureCluster(_root, day: 1).Defined)
        {
            foreach (GroupKind wrong in Enum.GetValues<GroupKind>().Where(kind => kind != actual))
            {
                await using FixtureCluster cluster = new(_root, day: 1) { Defined = { [group] = wrong } };

                Exception error = await Assert.ThrowsAsync<DataDirectoryException>(cluster.StartAsync);

                Assert.StartsWith(
                    $"Group '{group}' is defined as {wrong}, but the data directory holds it as {actual}.",
                    error.Message,
                    StringComparison.Ordinal);
            }
        }

        Assert.Equal(before, HashFiles());
    }

    [Theory]
    [InlineData("ec0e7bde.tar.gz")]
    [InlineData("9b31b873.tar.gz")]
    [InlineData("4b21e51e.tar.gz")]
    [InlineData("10761f4c.tar.gz")]
    public async Task HoldUpgrade_fails_the_start_before_release_0_5_and_modifies_no_file(string fixture)
    {
        Extract(fixture);
        await using FixtureCluster cluster = new(_root, day: 1) { Configure = options => options.HoldUpgrade = true };
        string[] before = HashFiles();

        Exception error = await Assert.ThrowsAsync<DataDirectoryException>(cluster.StartAsync);

        Assert.Matches("without HoldUpgrade", error.Message);
        Assert.Equal(before, HashFiles());
    }

    [Theory]
    [MemberData(nameof(CutFixtures))]
    public async Task A_power_cut_on_the_way_up_loses_nothing(string fixture)
    {
        FixtureManifest manifest = Extract(fixture);
        string added = $"store {Convert.ToHexString(Encoding.UTF8.GetBytes(PowerCuts.Prefix))}";
        PowerCuts cuts = new("store", async (disks, use) =>
        {
            await using FixtureCluster cluster = new(_root, day: 1) { Disks = disks };
            await cluster.StartAsync();

            await use([.. cluster.Hosts]);

            foreach (SessionWrite write in manifest.SessionWrites)
            {
                RequestId retry = new(write.Session, 1, 0);
                Assert.Equal(write.Result, await cluster.WriteAsync(write.Group, write.Number, write.Bytes, retry));
            }

            await Assert.AllAsync(cluster.Hosts, async host => Assert.Equal(
                manifest.Contents,
                (await ReadAllAsync(host)).Where(line => !line.StartsWith(added, StringComparison.Ordinal))));
        });

        output.WriteLine(await cuts.AssertNothingLostAsync(_root));
    }

    [Fact]
    public void A_quorum_recovery_leaves_a_released_directory_in_its_format()
    {
        Extract("9b31b873.tar.gz");
        PhysicalFileSystem files = new FixtureCluster(_root, day: 1).FilesOf(Nodes[0]);

        QuorumRecovery.Execute(files, ClusterId, "test");

        Assert.Equal(1, IdentityFile.Read(files).Version);
        Assert.Equal(5, DirectoryConversion.ListPending(files).Count());
    }

    [Fact]
    public async Task A_snapshot_whose_installation_was_interrupted_is_installed_after_the_conversion()
    {
        Extract("9b31b873.tar.gz");
        await using FixtureCluster cluster = new(_root, day: 1);
        PhysicalFileSystem files = cluster.FilesOf(Nodes[0]);
        GroupId group = GroupCatalog.Read(files).Single(record => record.Name == "created-store").Id;
        string state = DirectoryLayout.StateOf(group);
        string received = $"{DirectoryLayout.SnapshotsOf(group)}/{DirectoryLayout.ReceivedSnapshot}";
        files.CreateDirectory(DirectoryLayout.SnapshotsOf(group));
        LsmEngineFactory engines = new();
        new GroupConversion(engines.FolderOf(files, state, new()), isLog: false).Run();
        using (KvStateMachine store = new(engines.Open(files, new SegmentRecordLogFactory(), state, new()), files))
        {
            store.CaptureExport(store.CheckpointId, store.CheckpointAttachment, received, reserveBytes: 0).Run();
        }

        // The old engine has written the snapshot's values, but not yet their checkpoint.
        files.DeleteDirectory(state);
        FixtureManifest manifest = Extract("9b31b873.tar.gz");
        files.Delete($"{state}/{CheckpointFiles.NameOf(1)}");

        await cluster.StartAsync();

        await AssertContentsAsync(cluster, manifest.Contents);
        using StoredTables stored = new(files, state);
        Assert.Equal(1, stored.ReadManifest()!.Generation);
    }

    [Fact]
    public async Task Keys_from_before_revisions_take_their_version_as_create_and_mod_revision()
    {
        Extract("ec0e7bde.tar.gz");
        await using FixtureCluster cluster = new(_root, day: 1);
        await cluster.StartAsync();
        foreach (KeyValueStore store in FixtureHistory.StoresOf(cluster.Hosts[0]))
        {
            KeyValueReadResult start = default;
            await Wait.UntilAsync(async () => (start = await store.GetAsync(Key(200))).Revision > 0);

            // Revisions start at the index of the upgrade entry. The entry for a later format may follow at once.
            Assert.InRange(start.Revision, start.Version.Value + 1, start.AppliedId.Index.Value);
            Assert.Equal(start.Revision + 1, (await store.PutAsync(Key(200), Key(0))).Revision);
            foreach (KeyValueStore replica in cluster.Hosts.Select(host => host.KeyValueStore(store.Name)))
            {
                KeyValueReadResult now = await replica.GetAsync(Key(200));
                Assert.Equal((start.Version.Value, 2L), (now.CreateRevision, now.ChangeCount));
                KeyValuePage past =
                    await replica.ReadRangeAsync(new(KeyRange.All), ReadConsistency.Snapshot(start.Revision));
                Assert.Contains(past.Items, item => item.Value.Span.SequenceEqual(start.Value.Span));
                Assert.All(past.Items, item => Assert.Equal(
                    (item.Version.Value, item.Version.Value, 1L),
                    (item.CreateRevision, item.ModRevision, item.ChangeCount)));
                Assert.Equal(start.Revision, await OldestAsync(replica));
            }
        }
    }

    [Theory]
    [InlineData("c712f432.tar.gz")]
    [InlineData("9b31b873.tar.gz")]
    [InlineData("4b21e51e.tar.gz")]
    [InlineData("10761f4c.tar.gz")]
    [InlineData("255ae747.tar.gz")]
    public async Task Every_replica_keeps_its_history_leases_and_holds(string fixture)
    {
        FixtureManifest manifest = Extract(fixture);
        await using (FixtureCluster cluster = new(_root, day: 0.01))
        {
            await cluster.StartAsync();
            await Assert.AllAsync(
                cluster.Hosts, async host => Assert.Equal(manifest.History, await FixtureHistory.ReadAllAsync(host)));
        }

        // By now only the hold keeps any history.
        await using FixtureCluster later = new(_root, day: 0.5);
        await later.StartAsync();
        KeyValueStore store = later.Hosts[0].KeyValueStore("store");
        await Wait.UntilAsync(async () => await OldestAsync(store) > FixtureHistory.Oldest);
        Assert.InRange(await OldestAsync(store), FixtureHistory.Oldest, FixtureHistory.Held);
        foreach (string key in (string[])["leased-0", "ttl-0", "leased-6", "ttl-6"])
        {
            KeyValueItem item = Assert.Single((await store.ReadRangeAsync(new(KeyRange.Key(key)))).Items);
            Assert.True(await store.RevokeLeaseAsync(item.LeaseId));
            Assert.Null(await store.GetStringAsync(key));
        }
    }

    private static async Task AssertStreamsAsync(ReplicaHost host, List<string>? expected)
    {
        if (expected is not null)
        {
            Assert.Equal(expected, await FixtureStreams.ReadAllAsync(host));
            return;
        }

        // These records were written without their offsets.
        ReplicatedLog log = host.ReplicatedLog("log");
        LogRecord[] records = await log.ReadAsync(FirstLogPosition).ToArrayAsync();
        Assert.Equal(records.Sum(record => record.Value.Length), (await log.GetInfoAsync()).SizeBytes);
        long time = records[^3].Timestamp.UnixMilliseconds;
        Assert.Equal(
            records.First(record => record.Timestamp.UnixMilliseconds == time).Position - 1,
            (await log.SeekAsync(LogStart.At(DateTimeOffset.FromUnixTimeMilliseconds(time)))).Position);
    }

    private static async Task<long> OldestAsync(KeyValueStore store) =>
        (await Assert.ThrowsAsync<KeyValueStoreException>(
            () => store.GetAsync(Key(0), ReadConsistency.Snapshot(1)).AsTask())).AvailableRevision;

    private static async Task WriteUntilCheckpointAsync(FixtureCluster cluster, string group)
    {
        LogIndex applied = cluster.Hosts[0].Status(group).AppliedId.Index;
        await cluster.WriteAsync(group, 1000, bytes: 100_000);
        await Wait.UntilAsync(() => !cluster.Hosts.Any(host => host.Status(group).CheckpointId.Index <= applied));
    }

    private static async Task AssertContentsAsync(FixtureCluster cluster, List<string> expected)
    {
        foreach (ReplicaHost host in cluster.Hosts)
        {
            Assert.Equal(expected, await ReadAllAsync(host));
        }
    }

    private string[] HashFiles() =>
    [
        .. Directory.GetFiles(_root, "*", SearchOption.AllDirectories).Order(StringComparer.Ordinal)
            .Where(path => Path.GetFileName(path) != "lock")
            .Select(path => $"{path} {Convert.ToHexString(SHA256.HashData(File.ReadAllBytes(path)))}"),
    ];

    private FixtureManifest Extract(string fixture)
    {
        using GZipStream archive = new(File.OpenRead(Path.Combine(Folder, fixture)), CompressionMode.Decompress);
        TarFile.ExtractToDirectory(archive, _root, overwriteFiles: true);
        return JsonSerializer.Deserialize<FixtureManifest>(File.ReadAllText(Path.Combine(_root, ManifestName)))!;
    }
}
