using Replication.CrashImages.Exploring;
using Replication.Faster;
using Replication.Hosting;
using Replication.Primitives;
using Replication.Raft.Primitives;
using Replication.Storage.Encrypting;
using Replication.Storage.Files;
using Replication.Storage.Wal;
using Replication.Testing.Simulation;

namespace Replication.Tests.Encrypting;

/// <summary>Turns encryption on and rotates the key, in a directory with plain files and recycled segments.</summary>
public sealed class EncryptionCrashTests(ITestOutputHelper output)
{
    private static readonly GroupId Group = new(1);

    private static readonly string[] Paths =
        [$"groups/{Group}/manifest", $"groups/{Group}/0-00000001.table", $"snapshots/{Group}/received"];

    private static readonly RecordLogOptions Options = new()
    {
        Directory = "wal",
        PageSizeBits = 11,
        MemorySizeBits = 12,
        SegmentSizeBits = 12,
        SectorBytes = 512,
    };

    private readonly TestKeys _keys = new();

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_power_loss_at_any_point_loses_nothing_and_never_hides_plain_text(bool usesFaster)
    {
        SimulatedDisk disk = CreatePlain();
        disk.DefersDurability = true;
        long start = disk.Position;
        Encrypt(disk, usesFaster ? new FasterRecordLogFactory() : null);
        string reported = _keys.CurrentKeyId;
        HashSet<ulong> seen = [];
        for (long point = start + 1; point <= disk.Position; point++)
        {
            EveryImage.Of(disk, point, new(SectorLoss.Torn, NameLoss.Any), max: usesFaster ? 3 : 12, (image, _) =>
            {
                if (seen.Add(image.Hash()))
                {
                    Assert.True(_keys.Open(image.Clone()).Keys.State.HasPlainText || Marker.Find(image).Length == 0);
                    AssertFinishes(image.Clone());
                }
            });
        }

        disk.Settle(disk.Position);
        Assert.Equal(reported, KeyRing.ReadKey(disk.DurableImage()).KeyId);
        output.WriteLine($"{seen.Count} distinct images");
        Assert.True(seen.Count > 40, $"only {seen.Count} images");
    }

    [Fact]
    public void After_a_failure_of_any_call_the_next_start_finishes()
    {
        SimulatedDisk original = CreatePlain();
        FaultyFileSystem counted = new(original.Clone());
        Encrypt(counted);
        for (int call = 0; call < counted.Calls.Count; call++)
        {
            SimulatedDisk disk = original.Clone();
            FaultyFileSystem faulty = new(disk);
            faulty.FailOn(made => made.Operation != FileOperation.Read, call, DiskError.NoSpace);

            Exception? error = Record.Exception(() => Encrypt(faulty));

            Assert.True(error is null or StorageFailedException, $"{error}");
            disk.EndProcess();
            AssertFinishes(disk);
        }
    }

    private static LogEntry Entry(int index) =>
        new(new LogId(new Term(1), new LogIndex(index)), EntryKind.Command, default, Marker.Value(400, index));

    private static void Flush(WriteAheadLog log, Action<WalBatch> fill)
    {
        WalBatch batch = new();
        fill(batch);
        log.Append(batch);
        log.Flush();
        if (log.Fault is { } fault)
        {
            throw fault;
        }
    }

    private static SimulatedDisk CreatePlain()
    {
        SimulatedDisk disk = new(1);
        DataDirectory.Initialize(disk, TestCluster.ClusterId, new(1), [TestCluster.Member(1)], Guid.NewGuid());
        foreach (string path in Paths)
        {
            FilePath.CreateDurableDirectory(disk, FilePath.Parent(path));
            AtomicFile.Replace(disk, path, Marker.Value(5000, path.Length));
        }

        using (WriteAheadLog log = WriteAheadLog.Open(new SegmentRecordLogFactory(), disk, Options))
        {
            Flush(log, batch => Enumerable.Range(1, 26).ToList().ForEach(i => batch.Append(Group, Entry(i))));
            Flush(log, batch => batch.Compact(Group, Entry(26).Id, default, log.TailAddress));
            Flush(log, batch => Array.ForEach([27, 28], i => batch.Append(Group, Entry(i))));
            Assert.Contains($"wal/log.{(log.TailAddress >> Options.SegmentSizeBits) + 2}", Marker.Find(disk));
        }

        return disk.DurableImage();
    }

    private void AssertFinishes(SimulatedDisk disk)
    {
        Encrypt(disk);
        disk.Settle(disk.Position);
        SimulatedDisk image = disk.DurableImage();
        EncryptedFileSystem files = _keys.Open(image);
        Assert.False(files.Keys.State.HasPlainText);
        Assert.Empty(Marker.Find(image));
        Assert.Equal(Paths.Length, Marker.Paths(image, "groups").Concat(Marker.Paths(image, "snapshots")).Count());
        Assert.All(Paths, path => Assert.Equal(Marker.Value(5000, path.Length), Marker.TryRead(files, path)));
        using WriteAheadLog log = WriteAheadLog.Open(new SegmentRecordLogFactory(), files, Options);
        Assert.Equal(
            [Marker.Value(400, 27), Marker.Value(400, 28)],
            log.Recovered[Group].Entries.Select(entry => log.Read(entry.Location).Payload.ToArray()));
    }

    private void Encrypt(IFileSystem disk, IRecordLogFactory? records = null)
    {
        using DataDirectory directory = DataDirectory.Open(disk, TestCluster.ClusterId, new(1));
        EncryptedFileSystem files = _keys.Open(disk);
        directory.Encrypt(files);
        using WriteAheadLog log = WriteAheadLog.Open(records ?? new SegmentRecordLogFactory(), files, Options);
        Rotate();
        foreach (bool waits in new PlainTextSweep(files, 0, stepBytes: 3000).Run().Take(100))
        {
            if (waits && log.CleanBelow is > 0 and long below)
            {
                Flush(log, batch => log.Recovered[Group].Entries.ForEach(
                    entry => batch.Copy(Group, log.Read(entry.Location), entry.Location.Address)));
                Flush(log, batch => batch.Release(Group, below));
            }
        }

        Rotate();

        void Rotate()
        {
            _keys.Rotate();
            files.Keys.Update(state => state with { Key = _keys.Wrap(files.Keys.DataKey) });
        }
    }
}
