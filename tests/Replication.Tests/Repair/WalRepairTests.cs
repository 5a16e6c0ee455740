using Replication.CrashImages.Exploring;
using Replication.Faster;
using Replication.Hosting;
using Replication.Raft.Primitives;
using Replication.Storage.Wal;
using Replication.Testing.Simulation;
using Replication.Tests.Storage.Engine;

namespace Replication.Tests.Repair;

public sealed class WalRepairTests
{
    private const string First = "wal/log.0";

    // In the record of the vote, which only memory can replace.
    private const int VoteOffset = 100;

    private static readonly GroupId Group = new(1);
    private static readonly HardState Vote = new(new Term(3), new NodeId(2));

    private static readonly RecordLogOptions Options = new()
    {
        Directory = "wal",
        PageSizeBits = 11,
        MemorySizeBits = 12,
        SegmentSizeBits = 13,
        SectorBytes = 512,
    };

    private readonly SimulatedDisk _disk = new(1);

    public WalRepairTests()
    {
        using WriteAheadLog log = Open(_disk);
        WalBatch batch = new();
        batch.SetHardState(Group, Vote);
        for (int index = 1; index <= 5; index++)
        {
            batch.Append(Group, new(new(new Term(3), new LogIndex(index)), EntryKind.Command, default, new byte[400]));
        }

        Write(log, batch);
    }

    [Fact]
    public void The_scrub_finds_a_flipped_bit_in_headers_data_and_padding()
    {
        using WriteAheadLog log = Open(_disk);
        for (int offset = 0; offset < log.DurableAddress; offset += 7)
        {
            SimulatedDisk disk = _disk.Clone();
            using WriteAheadLog copy = Open(disk);
            Assert.True(disk.FlipBit(First, offset, offset % 8));
            Assert.Equal(First, Scrub(copy));
        }

        Assert.Null(Scrub(log));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_power_loss_during_the_repair_loses_neither_the_vote_nor_an_entry(bool usesFaster)
    {
        using WriteAheadLog log = Open(_disk, usesFaster);
        _disk.FlipBit(First, VoteOffset, 0);
        _disk.FlipBit("wal/state", 20, 0);
        Assert.Equal(First, Scrub(log));
        Assert.Throws<StorageCorruptedException>(() => Open(_disk.Clone()));

        // Without the flip, every image must open.
        _disk.FlipBit(First, VoteOffset, 0);
        _disk.DefersDurability = true;
        long start = _disk.Position;
        Repair(log);
        for (long point = start + 1; point <= _disk.Position; point++)
        {
            EveryImage.Of(_disk, point, new(SectorLoss.Torn, NameLoss.Any), max: 8, (image, _) => AssertWhole(image));
        }

        Assert.Null(Scrub(log));
        Assert.Equal(["log.1", "state"], _disk.List("wal"));
    }

    [Theory]
    [InlineData(First)]
    [InlineData("wal/state")]
    [Trait("Files", "Posix")]
    public void A_deleted_file_is_replaced_once_there_is_space(string path)
    {
        using WriteAheadLog log = Open(_disk);
        log.Repair.FindDeleted();
        Assert.Null(log.Repair.DamagedFile);
        _disk.Delete(path);
        _disk.CapacityBytes -= _disk.GetFreeBytes();
        log.Repair.FindDeleted();
        Assert.Equal(path, log.Repair.DamagedFile);
        Assert.Equal(path, Scrub(log));
        Write(log, new());
        Assert.Equal(path, log.Repair.DamagedFile);

        _disk.CapacityBytes = 1 << 30;
        Repair(log);

        Assert.Null(Scrub(log));
        AssertWhole(_disk.DurableImage());
    }

    [Theory]
    [InlineData(false, false)]
    [InlineData(false, true)]
    [InlineData(true, false)]
    [InlineData(true, true)]
    [Trait("Files", "Posix")]
    public void A_segment_that_is_deleted_before_or_after_it_is_recycled_does_no_harm(bool usesFaster, bool isSpare)
    {
        using WriteAheadLog log = Open(_disk, usesFaster);
        LogId last = new(new Term(3), new LogIndex(5));
        AppendUntil(segment: 1);
        _disk.Delete(isSpare ? "wal/none" : First);
        WalBatch install = new();
        install.Install(Group, last = new(last.Term, new LogIndex(100)), default);
        Write(log, install);
        Assert.Equal(isSpare, _disk.List("wal").Contains("log.2"));
        _disk.Delete("wal/log.2");

        AppendUntil(segment: 3);

        using WriteAheadLog after = Open(_disk.DurableImage());
        Assert.Equal(last.Index.Value - 100, after.Recovered[Group].Entries.Count);

        void AppendUntil(int segment)
        {
            while (log.TailAddress <= segment << Options.SegmentSizeBits)
            {
                WalBatch batch = new();
                last = new(last.Term, new LogIndex(last.Index.Value + 1));
                batch.Append(Group, new(last, EntryKind.Command, default, new byte[400]));
                Write(log, batch);
            }
        }
    }

    [Fact]
    public void A_damaged_entry_of_a_dormant_group_stays_reported()
    {
        using WriteAheadLog log = Open(_disk);
        _disk.FlipBit(First, 800, 0);
        Scrub(log);
        Repair(log);
        Assert.Equal(First, log.Repair.DamagedFile);

        _disk.FlipBit(First, 800, 0);
        AssertWhole(_disk.DurableImage());
    }

    [Theory]
    [InlineData(First)]
    [InlineData("wal/state")]
    public void A_truncation_during_the_scrub_is_no_damage(string path)
    {
        InterceptingFileSystem files = new(_disk, _ => { });
        using WriteAheadLog log = Open(files);
        files.OpeningExisting = opened =>
        {
            while (opened == path && _disk.List("wal").Contains("log.0"))
            {
                WalBatch batch = new();
                batch.Install(Group, new(new Term(3), new LogIndex(9)), default);
                Write(log, batch);
            }
        };

        Assert.Null(Scrub(log));
        Assert.DoesNotContain("log.0", _disk.List("wal"));
    }

    private static WriteAheadLog Open(IFileSystem files, bool usesFaster = false) =>
        WriteAheadLog.Open(usesFaster ? new FasterRecordLogFactory() : new SegmentRecordLogFactory(), files, Options);

    private static void Write(WriteAheadLog log, WalBatch batch)
    {
        log.Append(batch);
        log.Flush();
        Assert.Null(log.Fault);
    }

    private static string? Scrub(WriteAheadLog log)
    {
        _ = log.Repair.Scrub().Sum();
        return log.Repair.DamagedFile;
    }

    private static void Repair(WriteAheadLog log)
    {
        DormantLog group = new(Group, log, batch => Write(log, batch));
        Write(log, new());
        Assert.True(group.Clean(log.CleanBelow) || group.Clean(log.CleanBelow));
    }

    private static void AssertWhole(SimulatedDisk image)
    {
        using WriteAheadLog log = Open(image.Clone());
        Assert.Equal((Vote, 5), (log.Recovered[Group].HardState, log.Recovered[Group].Entries.Count));
    }
}
