using System.IO.Compression;
using Replication.Cluster.Levels;
using Replication.Groups.Shell;
using Replication.Hosting;
using Replication.Log.Machine;
using Replication.Salvage;
using Replication.Storage.Engine;
using Replication.Storage.Engine.Snapshots;
using Replication.Storage.Identity;
using Replication.Storage.Manifests;
using Replication.Storage.Payloads;
using Replication.Tests.Encrypting;
using Replication.Tests.Salvage;
using static Replication.TestSupport.TestCluster;

namespace Replication.Tests.Log;

/// <summary>Large records in payload files, on hosts with the default sizes.</summary>
[Trait("Size", "Large")]
public sealed class LargeRecordTests : IAsyncDisposable
{
    private const string Name = "audit";
    private const int RecordBytes = 16 << 10;
    private const int Batch = 30;

    private TestCluster _cluster = null!;
    private Action<ReplicaHostOptions> _configure = options => options.ReadTimeout = Patience;
    private int _count;

    public ValueTask DisposeAsync() => _cluster?.DisposeAsync() ?? default;

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task They_are_written_once_and_survive_a_power_loss(bool isEncrypted)
    {
        TestKeys? keys = isEncrypted ? new() : null;
        _configure += options => options.KeyWrapper = keys;
        InMemoryFileSystem disk = new();
        CountingFiles counted = new(disk);
        await StartAsync(nodes: 1, _ => counted);
        long before = counted.Written;

        await AppendAsync(batches: 80);
        await CheckpointAsync(1);
        await AppendAsync(batches: 2);

        Assert.InRange((double)(counted.Written - before) / _count / RecordBytes, 1, 1.1);
        Assert.Equal(isEncrypted, Marker.Find(disk).Length == 0);
        await AssertHasAllAsync(1);
        InMemoryFileSystem image = disk.CrashClone();
        await _cluster.StopNodeAsync(_cluster[1]);
        await _cluster.StartNodeAsync(1, image);
        await AppendAsync(batches: 2);
        await CheckpointAsync(1);
        await AssertHasAllAsync(1);
    }

    [Fact]
    public async Task Records_that_compress_take_as_little_space_as_before()
    {
        await StartAsync(nodes: 1);
        LogMessage[] batch = [.. Enumerable.Repeat(new LogMessage(new byte[RecordBytes]), Batch)];
        (await LogOf(1).AppendBatchAsync(batch)).EnsureCommitted();
        await CheckpointAsync(1);

        Assert.InRange(Assert.Single(ManifestOf(1).ValueFiles).Info.Length, 1, RecordBytes);
        Assert.Equal(Batch, await LogOf(1).ReadAsync(1).CountAsync(record => record.Value.Length == RecordBytes));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Records_of_1_KiB_are_written_once_unless_they_compress_together(bool areAlike)
    {
        await StartAsync(nodes: 1);
        byte[][] values = [.. Enumerable.Range(0, 900).Select(number => Marker.Value(1024, areAlike ? 0 : number))];
        await LogOf(1).AppendBatchAsync([.. values.Select(value => new LogMessage(value))]);
        await CheckpointAsync(1);

        Assert.Equal(areAlike ? 0 : 1, ManifestOf(1).ValueFiles.Length);
        Assert.InRange(ManifestOf(1).Trees.SelectMany(tree => tree.Segments).Sum(file => file.Info.Length), 1, 400_000);
        Assert.Equal(values, await LogOf(1).ReadAsync(1).Select(record => record.Value.ToArray()).ToArrayAsync());
    }

    [Fact]
    public async Task A_snapshot_keeps_the_pooled_entries_of_its_records_beyond_their_checkpoint()
    {
        await StartAsync(nodes: 1);
        await AppendAsync(batches: 2);
        IKeyValueSnapshot snapshot = ClientOf(_cluster[1]).Repair!.Engine.CaptureSnapshot();
        ReadOnlyMemory<byte> lent = ((EngineSnapshot)snapshot)
            .Find(KeySpace.User, LogKeys.OfRecord(1))!.Value.Stored;

        await CheckpointAsync(1);
        await AppendAsync(batches: 2);
        await CheckpointAsync(1);

        Assert.Equal(
            Enumerable.Range(0, 2 * Batch).Select(number => Marker.Value(RecordBytes, number)),
            snapshot.Scan(LogKeys.OfRecord(1), default).Select(record => record.Value.ToArray()));
        snapshot.Dispose();
        await Wait.UntilAsync(() => Record.Exception(lent.ToArray) is InvalidOperationException);
    }

    [Fact]
    public async Task A_disk_without_hard_links_gets_copies_and_no_further_payload_files()
    {
        InMemoryFileSystem disk = new();
        await StartAsync(nodes: 1, _ => new Marker.Watch(disk, []));
        await AppendAsync(batches: 2);
        await CheckpointAsync(1);
        string[] first = PayloadsOn(disk);
        await AppendAsync(batches: 2);

        Assert.Empty(PayloadsOn(disk).Except(first));
        Assert.Empty(ManifestOf(1).ValueFiles);
        await AssertHasAllAsync(1);
    }

    [Fact]
    public async Task A_trim_frees_their_space_and_refused_batches_keep_none()
    {
        await StartAsync(nodes: 1);
        long free = _cluster.Disks[1].GetFreeBytes();
        await AppendAsync(batches: 1);
        for (int i = 0; i < 8; i++)
        {
            LogAppendResult result = await LogOf(1).TryAppendBatchAsync(BatchAt(0), new() { ExpectedPosition = 1 });
            Assert.NotEqual(WriteOutcome.Committed, result.Outcome);
        }

        await CheckpointAsync(1);
        Assert.Empty(ManifestOf(1).ValueFiles);

        await AppendAsync(batches: 100);
        await CheckpointAsync(1);
        await AppendAsync(batches: 8);
        (await LogOf(1).TrimAsync(_count + 1)).EnsureCommitted();
        await CheckpointAsync(1);

        // The write-ahead log keeps its last entries.
        await Wait.UntilAsync(() => free - _cluster.Disks[1].GetFreeBytes() < 24 << 20);
        Assert.Empty(ManifestOf(1).ValueFiles);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_member_that_was_away_catches_up(bool byFiles)
    {
        _configure += options => options.LogBytesMax = byFiles ? 8 << 20 : options.LogBytesMax;
        _configure += options => options.CheckpointLogBytes = 1 << 20;
        await StartAsync(nodes: 3);
        int away = _cluster.Running.First(node => _cluster[node].Status(Name).Raft.Leader.Value != node);
        await _cluster.StopNodeAsync(_cluster[away]);
        await AppendAsync(batches: 30);

        await _cluster.StartNodeAsync(away);

        await AssertHasAllAsync(away);
        await CheckpointAsync(away);
        Assert.Equal(byFiles, ManifestOf(away).Generation > 0);
        Assert.NotEmpty(ManifestOf(away).ValueFiles);
        await AppendAsync(batches: 4);
        await _cluster.StartNodeAsync(away, await _cluster.CutPowerAsync(away));
        await AssertHasAllAsync(away);
    }

    [Fact]
    public async Task Turning_encryption_on_leaves_no_plain_payload_file()
    {
        await StartAsync(nodes: 1);
        await AppendAsync(batches: 3);
        await CheckpointAsync(1);
        await AppendAsync(batches: 3);
        InMemoryFileSystem disk = await _cluster.CutPowerAsync(1);
        Assert.Contains(Marker.Find(disk), PayloadName.IsOne);
        TestKeys keys = new();
        _configure += options => options.KeyWrapper = keys;

        await _cluster.StartNodeAsync(1, disk);

        await Wait.UntilAsync(() => !keys.Open(disk.CrashClone()).Keys.State.HasPlainText);
        Assert.Empty(Marker.Find(disk.CrashClone()));
        await AssertHasAllAsync(1);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task The_scrub_finds_damage_and_the_node_repairs_it(bool isAdopted)
    {
        _configure += options => options.ScrubInterval = TimeSpan.FromMilliseconds(50);
        await StartAsync(nodes: 3);
        await AppendAsync(batches: 3);
        await AssertHasAllAsync(2);
        await (isAdopted ? CheckpointAsync(2) : Task.CompletedTask);
        string path = Assert.Single(PayloadsOn(_cluster.Disks[2]));

        Flip(_cluster.Disks[2], path);

        await Wait.UntilAsync(() => !PayloadsOn(_cluster.Disks[2]).Contains(path)
            && (!isAdopted || ManifestOf(2).Generation > 0));
        await AssertHasAllAsync(2);
        await _cluster.StopNodeAsync(_cluster[2]);
        Assert.DoesNotContain(
            DataDirectoryInspection.Read(_cluster.Disks[2]).Findings, each => each.Kind == FileFindingKind.Damage);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_start_refuses_a_damaged_last_flush_instead_of_cutting_it(bool isMissing)
    {
        await StartAsync(nodes: 1);
        await AppendAsync(batches: 1);
        InMemoryFileSystem disk = await _cluster.CutPowerAsync(1);
        string path = Assert.Single(PayloadsOn(disk));
        (isMissing ? (Action)(() => disk.Delete(path)) : () => Flip(disk, path))();

        Assert.Contains(
            DataDirectoryInspection.Read(disk).Findings,
            each => (each.Kind, each.File) == (FileFindingKind.Damage, path));
        var error = await Assert.ThrowsAsync<StorageCorruptedException>(() => _cluster.StartNodeAsync(1, disk));
        Assert.Equal(path, error.File);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_salvage_keeps_every_intact_batch(bool isDamaged)
    {
        await using SalvageNode node = new();
        await node.StartAsync();
        ReplicatedLog log = node.Host.ReplicatedLog(Name);
        await UpgradedAsync(node.Host);
        foreach (string text in (string[])["first", "adopted", "ROTTEN", "last"])
        {
            (await log.AppendAsync((byte[])[.. Bytes(text).Span, .. Marker.Value(3000)])).EnsureCommitted();
            await (text == "adopted" ? node.CheckpointAsync(Name) : Task.CompletedTask);
        }

        await node.CrashAsync();
        Assert.NotEmpty(node.ManifestOf(Name).ValueFiles);
        if (isDamaged)
        {
            node.Rot(DirectoryLayout.Log, "ROTTEN");
        }

        SalvageReport report = await node.SalvageAsync();

        Assert.Equal(isDamaged, report.Warnings.Any(warning => warning.Contains(".payload' is damaged", default)));
        Assert.Equal(isDamaged, report.Groups.Single(group => group.Name == Name).Losses.Count > 0);
        await node.StartAsync();
        log = node.Host.ReplicatedLog(Name);
        Assert.Equal(
            isDamaged ? ["first", "adopted", "last"] : ["first", "adopted", "ROTTEN", "last"],
            await log.ReadAsync((await log.GetInfoAsync()).FirstPosition)
                .Select(record => Text(record.Value[..^3000])).ToListAsync());
    }

    [Theory]
    [InlineData("format6-payloads.zip")]
    [InlineData("255ae747-payloads.zip")]
    [InlineData(null)]
    public async Task The_directory_of_a_crashed_node_opens(string? fixture)
    {
        DirectoryInfo root = Directory.CreateTempSubdirectory("replication-payloads-");
        try
        {
            await (fixture is null ? WriteFixtureAsync(root.FullName) : ZipFile.ExtractToDirectoryAsync(
                Path.Combine(AppContext.BaseDirectory, "Log", fixture), root.FullName));
            await using TestCluster cluster = new() { Configure = _configure };
            ReplicaHost host = await cluster.StartNodeAsync(1, new PhysicalFileSystem(root.FullName));

            Assert.Equal(
                Enumerable.Range(0, 2).Select(number => Enumerable.Repeat((byte)number, Batch * RecordBytes).ToArray()),
                await host.ReplicatedLog(Name).ReadAsync(1).Select(record => record.Value.ToArray()).ToListAsync());
        }
        finally
        {
            root.Delete(recursive: true);
        }
    }

    private static LogMessage[] BatchAt(int first) =>
        [.. Enumerable.Range(first, Batch).Select(number => new LogMessage(Marker.Value(RecordBytes, number)))];

    private static string[] PayloadsOn(IFileSystem disk) =>
        [.. Marker.Paths(disk, DirectoryLayout.Log).Where(PayloadName.IsOne)];

    private static void Flip(IFileSystem disk, string path)
    {
        using IFile file = disk.Open(path, FileOpenMode.Existing);
        byte[] one = new byte[1];
        file.Read(RecordBytes, one);
        file.Write(RecordBytes, [(byte)~one[0]]);
    }

    private static HostedGroupClient ClientOf(ReplicaHost host) => (HostedGroupClient)host.FindGroup(Name)!.Client;

    private static Task UpgradedAsync(ReplicaHost host) => Wait.UntilAsync(() =>
        ClientOf(host).Repair!.Engine.PublishedMetadata is { Format: >= GroupFormat.Segmented });

    private ReplicatedLog LogOf(int node) => _cluster[node].ReplicatedLog(Name);

    private Manifest ManifestOf(int node) => ClientOf(_cluster[node]).Repair!.Engine.Store.Current;

    private async Task StartAsync(int nodes, Func<int, IFileSystem>? newDisk = null)
    {
        _cluster = new(InMemory(nodes))
        {
            Configure = options => _configure(options),
            NewDisk = newDisk ?? (_ => new InMemoryFileSystem()),
        };
        await _cluster.StartAllAsync();
        await Task.WhenAll(_cluster.Hosts.Select(UpgradedAsync));
    }

    private async Task AppendAsync(int batches)
    {
        for (int i = 0; i < batches; i++, _count += Batch)
        {
            // An attempt whose outcome is unknown cannot append twice.
            await Wait.UntilAsync(async () => (await (await _cluster.LeaderAsync(Name)).ReplicatedLog(Name)
                .TryAppendBatchAsync(BatchAt(_count), new() { ExpectedPosition = _count + 1 })).Outcome
                == WriteOutcome.Committed);
        }
    }

    private async Task CheckpointAsync(int node)
    {
        var last = _cluster[node].Status(Name).Raft.LastLogId.Index;
        await Wait.UntilAsync(() =>
        {
            ClientOf(_cluster[node]).RequestCheckpoint();
            return _cluster[node].Status(Name).CheckpointId.Index >= last;
        });
    }

    private Task AssertHasAllAsync(int node) => Wait.UntilAsync(async () =>
    {
        try
        {
            int count = 0;
            await foreach (LogRecord record in LogOf(node).ReadAsync(1))
            {
                Assert.True(record.Value.Span.SequenceEqual(Marker.Value(RecordBytes, count++)), $"record {count}");
            }

            Assert.Equal(_count, count);
            return true;
        }
        catch (ReplicationException error) when (error.IsSafeToRetry)
        {
            return false;
        }
    });

    // One record is in an adopted file, and one only in the write-ahead log's.
    private async Task WriteFixtureAsync(string root)
    {
        await StartAsync(nodes: 1);
        for (byte number = 0; number < 2; number++)
        {
            (await LogOf(1).AppendAsync(Enumerable.Repeat(number, Batch * RecordBytes).ToArray())).EnsureCommitted();
            await (number == 0 ? CheckpointAsync(1) : Task.CompletedTask);
        }

        Assert.Equal(ManifestForm.AdoptingVersion, ManifestForm.VersionOf(ManifestOf(1)));
        InMemoryFileSystem disk = await _cluster.CutPowerAsync(1);
        foreach (string path in Marker.Paths(disk).Where(each => Marker.TryRead(disk, each).Length > 0))
        {
            FileInfo file = new(Path.Combine(root, path));
            file.Directory!.Create();
            await File.WriteAllBytesAsync(file.FullName, Marker.TryRead(disk, path));
        }

        if (Environment.GetEnvironmentVariable("PAYLOAD_FIXTURE") is { } archive)
        {
            await ZipFile.CreateFromDirectoryAsync(root, archive);
        }
    }
}
