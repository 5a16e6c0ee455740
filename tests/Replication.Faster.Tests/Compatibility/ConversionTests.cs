using Replication.CrashImages.Exploring;
using Replication.Hosting;
using Replication.Storage.Engine;
using Replication.Storage.Engine.Snapshots;
using Replication.Storage.Files;
using Replication.Storage.Identity;
using Replication.Storage.Inspection;
using Replication.Storage.Manifests;
using Replication.Storage.Migration;
using Replication.Storage.Tables;
using Replication.Testing.Simulation;

namespace Replication.Faster.Tests.Compatibility;

/// <summary>Converts generated directories of release 0.2 on a simulated disk, with tiny tables and sort runs.
/// </summary>
public sealed class ConversionTests(ITestOutputHelper output)
{
    private const string Store = "groups/0000000000000001";
    private const string Log = "groups/0000000000000002";

    private static readonly LsmEngineFactory Engines = new(TableSizes.Tiny);

    private readonly Dictionary<string, (long Index, string[] Rows)> _expected = [];

    private static KeyValueEngineOptions Options => new() { ValueCacheBytesMax = 16 << 10 };

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Every_row_survives_voids_copies_and_swapped_key_spaces(bool usesFaster)
    {
        for (int seed = 0; seed < 4; seed++)
        {
            InMemoryFileSystem disk = Generate(new InMemoryFileSystem(), seed, operations: 600, usesFaster);
            Assert.Throws<DataDirectoryException>(() => Open(disk, Store));
            Assert.Empty(Inspect(disk));

            AssertConverts(disk);

            Assert.Empty(Inspect(disk));
            using LsmEngine log = Open(disk, Log);
            Assert.InRange(log.Store.Current.Trees[0].Bounds.Count, 100, 200);
        }
    }

    [Fact]
    public void A_power_loss_at_any_point_loses_nothing_and_never_shows_tables_to_an_earlier_release()
    {
        SimulatedDisk disk = Generate(new SimulatedDisk(1), seed: 1, operations: 16).DurableImage();
        disk.DefersDurability = true;
        long start = disk.Position;
        Convert(disk);
        HashSet<ulong> seen = [];
        for (long point = start + 1; point <= disk.Position; point++)
        {
            EveryImage.Of(disk, point, new(SectorLoss.Torn, NameLoss.Any), max: 8, (image, _) =>
            {
                if (seen.Add(image.Hash()))
                {
                    Assert.True(
                        IdentityFile.Read(image).Version > 1 || image.List(Store).All(n => LegacyState.HasFiles([n])));
                    Assert.Empty(Inspect(image));
                    AssertConverts(image.Clone());
                }
            });
        }

        output.WriteLine($"{seen.Count} distinct images");
        Assert.True(seen.Count > 100, $"only {seen.Count} images");
    }

    [Fact]
    public void A_failure_of_any_call_is_reported_and_the_next_start_finishes()
    {
        SimulatedDisk original = Generate(new SimulatedDisk(1), seed: 2, operations: 16);
        FaultyFileSystem counted = new(original.Clone());
        Convert(counted);
        for (int call = 0; call < counted.Calls.Count; call++)
        {
            SimulatedDisk disk = original.Clone();
            FaultyFileSystem faulty = new(disk);
            faulty.FailOn(made => made.Operation != FileOperation.Read, call, DiskError.NoSpace);

            // A new table that cannot be opened for its verification counts as damaged.
            Exception error = Assert.ThrowsAny<ReplicationException>(() => Convert(faulty));
            Assert.True(error is StorageFailedException or StorageCorruptedException { IsInTable: true }, $"{error}");

            disk.EndProcess();
            Convert(disk);
            AssertConverts(disk.DurableImage());
        }
    }

    [Theory]
    [InlineData(DiskFault.SyncErrorKeepsPages)]
    [InlineData(DiskFault.SyncErrorReverts)]
    [InlineData(DiskFault.LostWrite)]
    [InlineData(DiskFault.NoSpace)]
    public void The_old_files_outlast_a_disk_that_does_not_keep_the_new_ones(DiskFault fault)
    {
        for (int seed = 0; seed < 10; seed++)
        {
            SimulatedDisk disk = Generate(new SimulatedDisk((ulong)seed), seed, operations: 60);
            int rowsLeft = seed;

            Assert.ThrowsAny<ReplicationException>(() => Convert(disk, (phase, _) =>
            {
                if (phase == ConversionPhase.Writing && rowsLeft-- == 0)
                {
                    disk.Faults.Arm(fault);
                }
            }));

            disk.EndProcess();
            Convert(disk);
            AssertConverts(disk.DurableImage());
        }
    }

    [Fact]
    public void Too_little_space_changes_nothing_and_the_smallest_accepted_space_is_enough()
    {
        SimulatedDisk disk = Generate(new SimulatedDisk(1), seed: 1, operations: 16);
        using (LegacyGroup large = new(disk, "groups/0000000000000003", new SegmentRecordLogFactory()))
        {
            Random random = new(1);
            for (int i = 0; i < 1000; i++)
            {
                byte[] value = new byte[3000];
                random.NextBytes(value);
                large.Write(KeySpace.User, value[..16], value);
            }

            large.Checkpoint();
        }

        ulong before = disk.Hash();
        disk.CapacityBytes -= disk.GetFreeBytes() - (2 << 20);
        while (Record.Exception(() => Convert(disk, runBytes: 512 << 10)) is { } error)
        {
            Assert.Matches("needs 5 MiB.*Nothing was changed", Assert.IsType<DataDirectoryException>(error).Message);
            Assert.Equal(before, disk.Hash());
            disk.CapacityBytes += 256 << 10;
        }

        AssertConverts(disk);
    }

    [Theory]
    [InlineData("values/log.0", true)]
    [InlineData("checkpoint-00000000000000000002", true)]
    [InlineData("values/log.", false)]
    [InlineData("values/", false)]
    [InlineData("checkpoint-", false)]
    public void Damage_in_the_last_group_stops_the_conversion_before_its_first_write(string prefix, bool flips)
    {
        SimulatedDisk disk = Generate(new SimulatedDisk(1), seed: 1, operations: 60);
        string path = $"{Log}/{prefix}";
        string folder = FilePath.Parent(path);
        Assert.True(!flips || disk.FlipBit(path, 80, 1));
        disk.List(folder).Select(name => $"{folder}/{name}")
            .Where(file => !flips && file.StartsWith(path, StringComparison.Ordinal)).ToList().ForEach(disk.Delete);
        disk.DropCache();
        ulong before = disk.Hash();

        Assert.Single(Inspect(disk));
        Assert.Throws<StorageCorruptedException>(() => Convert(disk));
        Assert.ThrowsAny<ReplicationException>(() => Open(disk, Log));
        Assert.Equal(before, disk.Hash());
    }

    [Theory]
    [InlineData(1, 0, "follows one of entry 2")]
    [InlineData(3, 0, "does not belong")]
    [InlineData(2, 1, "gives 1 keys")]
    public void Records_that_contradict_the_checkpoint_are_damage(int lastIndex, int extraKeys, string message)
    {
        InMemoryFileSystem disk = new();
        Initialize(disk);
        using (LegacyGroup group = new(disk, Store, new SegmentRecordLogFactory()))
        {
            group.Write(KeySpace.User, [5], []);
            group.Write(KeySpace.User, [5], new byte[5000]);
            group.Write(KeySpace.User, [5], [], lastIndex);
            group.Checkpoint(extraKeys);
        }

        Assert.Matches(message, Assert.Throws<StorageCorruptedException>(() => Convert(disk)).Message);
        Assert.Matches(message, Assert.Single(Inspect(disk)).Description);
    }

    [Fact]
    public void An_old_checkpoint_that_is_copied_into_a_converted_directory_replaces_nothing()
    {
        SimulatedDisk disk = Generate(new SimulatedDisk(1), seed: 1, operations: 16);
        Convert(disk);
        using LegacyGroup copy = new(disk, Store, new SegmentRecordLogFactory());
        copy.Checkpoint();

        Assert.Matches("mixes two copies", Assert.Throws<DataDirectoryException>(() => Convert(disk)).Message);
        Assert.Contains(ManifestForm.FileName, disk.List(Store));
    }

    private static void Initialize(IFileSystem disk)
    {
        Guid id = FixtureCluster.ClusterId;
        DataDirectory.Initialize(disk, id, new(1), [new(new(1), new Uri("http://127.0.0.1:1"))], id);
        Assert.Equal(2, IdentityFile.Read(disk).Version);
        IdentityFile.Write(disk, IdentityFile.Read(disk) with { Version = 1 });
    }

    private static void Convert(IFileSystem disk, Action<ConversionPhase, double>? progress = null, int runBytes = 2000)
    {
        using DataDirectory directory = DataDirectory.OpenOffline(disk);
        DirectoryConversion.Run(directory, [.. DirectoryConversion.ListPending(disk).Select(Plan)]);

        GroupConversion Plan(string folder) => new(Engines.FolderOf(disk, folder, Options), isLog: folder == Log)
        {
            RunBytes = runBytes,
            Progress = (phase, share) => progress?.Invoke(phase, share),
        };
    }

    private static LsmEngine Open(IFileSystem disk, string folder) =>
        (LsmEngine)Engines.Open(disk, new SegmentRecordLogFactory(), folder, Options);

    private static FileFinding[] Inspect(IFileSystem disk)
    {
        DirectoryReader reader = new(disk);
        reader.ListStates().ToList().ForEach(group => reader.ReadState(group));
        return [.. reader.Findings.Where(finding => finding.Kind == FileFindingKind.Damage)];
    }

    private T Generate<T>(T disk, int seed, int operations, bool usesFaster = false)
        where T : IFileSystem
    {
        Initialize(disk);
        Random random = new(seed);
        IRecordLogFactory records = usesFaster ? new FasterRecordLogFactory() : new SegmentRecordLogFactory();
        foreach (string folder in (string[])[Store, Log])
        {
            using LegacyGroup group = new(disk, folder, records) { IsSwapped = seed % 2 == 1 };
            group.WriteRandomly(random, operations, isLog: folder == Log);
            _expected[folder] = (group.Index, [.. group.Rows]);
        }

        return disk;
    }

    private void AssertConverts(IFileSystem disk)
    {
        Convert(disk);
        foreach ((string folder, (long index, string[] rows)) in _expected)
        {
            Assert.All(disk.List(folder), name => Assert.Matches(@"^manifest$|\.table$", name));
            using LsmEngine engine = Open(disk, folder);
            using EngineSnapshot state = engine.CaptureApplied();
            Assert.Equal((index, index * 7), (state.Id.Index.Value, state.Timestamp.Value));
            Assert.Equal("sessions"u8, engine.CheckpointAttachment.Span);
            Assert.Equal("head"u8, engine.CheckpointMetadata.Span);
            Assert.Equal(rows, Enumerable.Range(0, 3).SelectMany(space => state.Rows((KeySpace)space, default, default))
                .Select(state.RecordOf).Select(LegacyGroup.Describe));
        }
    }
}
