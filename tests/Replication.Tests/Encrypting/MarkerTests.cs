using System.Buffers;
using System.Collections.Concurrent;
using Replication.Backup;
using Replication.Hosting;
using Replication.StateMachines;
using Replication.Storage.Engine;
using Replication.Tests.Catalog;
using Replication.Tests.Geo;
using static Replication.TestSupport.TestCluster;

namespace Replication.Tests.Encrypting;

/// <summary>Watches every write to the disks while marked data passes through each feature. Each cluster has one
/// voter, so leaders never change.</summary>
[Trait("Size", "Large")]
public sealed class MarkerTests : IDisposable
{
    private const string Audit = "audit";
    private const string Machine = "machine";
    private static readonly string[] Groups = [Store, Audit, Machine];

    private readonly ConcurrentDictionary<string, bool> _written = [];
    private readonly string _backups = Directory.CreateTempSubdirectory("replication-marker-").FullName;
    private TestKeys? _keys;

    public void Dispose() => Directory.Delete(_backups, recursive: true);

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Marked_data_reaches_a_file_only_without_encryption(bool isEncrypted)
    {
        _keys = isEncrypted ? new() : null;
        await using (Sites sites = new())
        {
            (Site east, Site west) = (await AddAsync(sites, "east"), await AddAsync(sites, "west"));
            ReplicaHost host = east.Host;
            await host.CreateGroupAsync(new(Machine, GroupKind.StateMachine) { StateMachineType = Machine });
            await host.CreateStoreAsync("created");
            await WriteAsync(host);
            await west.FollowAsync(east);
            await FillAsync(host);
            await west.CatchUpAsync(east);
            Assert.Equal(await east.DumpAsync(), await west.DumpAsync());
            await BackUpAndRestoreAsync(host);
            await CatchUpAndRepairAsync(east.Cluster, host);
        }

        string[] marked = [.. _written.Where(file => file.Value).Select(file => file.Key)];
        string[] kinds = ["wal/log.0", ".table", "manifest.tmp", ".unfinished", ".partial", "sending", "receiving"];
        Assert.All(kinds, kind => Assert.Contains(
            isEncrypted ? _written.Keys : marked, path => path.EndsWith(kind, StringComparison.Ordinal)));
        string[] backups = Marker.Find(new PhysicalFileSystem(_backups));
        if (isEncrypted)
        {
            Assert.Empty(marked.Concat(backups));
        }
        else
        {
            Assert.NotEmpty(backups);
        }
    }

    private static async Task WriteAsync(ReplicaHost host)
    {
        foreach (KeyValueStore store in new[] { host.KeyValueStore(Store), host.KeyValueStore("created") })
        {
            LeaseInfo lease = await store.GrantLeaseAsync(TimeSpan.FromHours(1));
            await store.PutAsync($"{Marker.Text}/leased", Marker.Text, leaseId: lease.Id);
            await store.PutAsync($"{Marker.Text}/deleted", Marker.Text);
            await store.DeleteAsync($"{Marker.Text}/deleted");
            await store.IncrementAsync($"{Marker.Text}/counter");
        }

        await host.ReplicatedLog(Audit).AppendAsync(Marker.Value(50));
    }

    // Writes until every group has dropped the start of its log, so that a new member needs a snapshot.
    private static Task FillAsync(ReplicaHost host)
    {
        int i = 0;
        return UntilAsync(async () =>
        {
            byte[] value = Marker.Value(20_000, ++i);
            await host.KeyValueStore(Store).PutAsync(Bytes($"{Marker.Text}/{i}"), value);
            await host.ReplicatedLog(Audit).AppendAsync(value);
            await host.StateMachine<LastValue>(Machine).ProposeAsync(value);
            return i > 20 && Groups.All(group => host.Status(group).LogBytes < 200_000);
        });
    }

    private static Task AssertEqualAsync(ReplicaHost expected, ReplicaHost actual) => UntilAsync(async () =>
    {
        try
        {
            return Enumerable.SequenceEqual(await ReadAsync(expected), await ReadAsync(actual));
        }
        catch (ReplicationException) when (actual.Fault is null)
        {
            return false;
        }
    });

    private static async Task<string[]> ReadAsync(ReplicaHost host) =>
    [
        .. await host.KeyValueStore(Store).EnumerateAsync("").Select(item => Text(item.Value)).ToArrayAsync(),
        .. await host.ReplicatedLog(Audit).ReadAsync(1).Select(record => Text(record.Value)).ToArrayAsync(),
        await host.StateMachine<LastValue>(Machine).QueryAsync(machine => Text(machine.Value)),
    ];

    private static void Define(ReplicaHostDefinition definition) =>
        definition.StateMachineTypes[Machine] = _ => new LastValue();

    private void Configure(ReplicaHostOptions options)
    {
        (options.KeyWrapper, options.CheckpointLogBytes) = (_keys, 64 << 10);
        (options.ReadTimeout, options.WriteTimeout) = (Patience, Patience);
        options.ScrubInterval = TimeSpan.FromSeconds(1);
    }

    private async Task<Site> AddAsync(Sites sites, string name)
    {
        Site site = await sites.AddAsync(name, configure: Configure, define: Define);
        await site.Cluster.StopNodeAsync(site.Host);
        await site.Cluster.StartNodeAsync(1, new Marker.Watch(site.Cluster.DiskOf(1), _written));
        await site.Cluster.LeaderAsync();
        return site;
    }

    private async Task BackUpAndRestoreAsync(ReplicaHost host)
    {
        DirectoryBackupStorage location = new(_backups);
        await host.BackupAsync(location, new() { KeyWrapper = _keys });
        await WriteAsync(host);
        await host.BackupAsync(location, new() { KeyWrapper = _keys, Incremental = true });
        Marker.Watch disk = new(new InMemoryFileSystem(), _written);
        await BackupArchive.RestoreAsync(location, disk, ClusterId, Member(1), new() { KeyWrapper = _keys });
        await using TestCluster cluster = new() { Configure = Configure, Define = Define };
        ReplicaHost restored = await cluster.StartNodeAsync(1, disk);
        Assert.False(restored.Encryption is { HasPlainText: true });
        await AssertEqualAsync(host, restored);
    }

    private async Task CatchUpAndRepairAsync(TestCluster cluster, ReplicaHost leader)
    {
        Marker.Watch disk = new(new InMemoryFileSystem(), _written);
        DataDirectory.InitializeToJoin(disk, cluster.Id, new(2), [Member(1), Member(2)], Guid.NewGuid());
        _keys = _keys is null ? null : new();
        ReplicaHost learner = await cluster.StartNodeAsync(2, disk);
        await learner.CreateGroupAsync(new(Machine, GroupKind.StateMachine) { StateMachineType = Machine });
        await Task.WhenAll(Groups.Select(group =>
            CatalogCluster.RetryAsync(() => leader.ChangeMembershipAsync(group, new() { Learners = [Member(2)] }))));
        await AssertEqualAsync(leader, learner);

        // Compaction never rewrites a log's segments, so only a repair removes this damage.
        var engine = (LsmEngine)learner.FindGroup(Audit)!.Engine!;
        long generation = engine.Store.Current.Generation;
        foreach (var table in engine.Store.Current.AllTables.Where(table => !table.Info.IsInline))
        {
            using IFile file = disk.Open(table.Path, FileOpenMode.ExistingOrNew);
            file.Write(100, new byte[32]);
        }

        await UntilAsync(() => engine.Store.Current.Generation > generation);
        await AssertEqualAsync(leader, learner);
    }

    private sealed class LastValue : IStateMachine
    {
        public byte[] Value { get; private set; } = [];

        public void Apply(in ApplyContext context, ReadOnlySpan<byte> command, IBufferWriter<byte> result) =>
            Value = command.ToArray();

        public IStateMachineSnapshot CaptureSnapshot() => new Snapshot(Value);

        public void RestoreSnapshot(Stream source)
        {
            using MemoryStream copy = new();
            source.CopyTo(copy);
            Value = copy.ToArray();
        }

        private sealed class Snapshot(byte[] value) : IStateMachineSnapshot
        {
            public void WriteTo(Stream destination) => destination.Write(value);

            public void Dispose()
            {
            }
        }
    }
}
