using Replication.CrashImages.Exploring;
using Replication.Hosting;
using Replication.Primitives;
using Replication.Raft.Primitives;
using Replication.Storage.Wal;
using Replication.Testing.Simulation;

namespace Replication.Tests.Groups.SharedLogs;

public sealed class DormantLogTests
{
    private const int SegmentBits = 13;
    private static readonly GroupId Dormant = new(1);
    private static readonly GroupId Busy = new(2);
    private static readonly HardState Vote = new(new Term(7), new NodeId(3));

    [Theory]
    [InlineData(0)]
    [InlineData(5)]
    [InlineData(500)]
    public void The_log_stays_short_across_restarts_and_keeps_the_group(int entries)
    {
        SimulatedDisk disk = Prepare(new(1), entries);
        long limit = Math.Max(WriteAheadLog.SegmentsMax << SegmentBits, WriteAheadLog.SpanPerNeed * entries * 64);
        for (int life = 0; life < 3; life++)
        {
            using WriteAheadLog log = Open(disk);
            DormantLog dormant = new(Dormant, log, batch => Write(log, batch));
            for (int i = 0; i < 150; i++)
            {
                WriteAndClean(log, dormant);
                Assert.InRange(log.RetainedBytes, 0, 2 * limit);
            }

            Assert.True(log.TailAddress > 3 * limit);
            AssertKept(log, dormant.Resume(), entries);
            disk = disk.DurableImage();
        }
    }

    [Theory]
    [InlineData(SectorLoss.All)]
    [InlineData(SectorLoss.Reordered)]
    [InlineData(SectorLoss.Torn)]
    public void A_power_loss_during_the_copy_loses_nothing(SectorLoss loss)
    {
        SimulatedDisk disk = Prepare(new(1) { DefersDurability = true }, 30);
        using WriteAheadLog log = Open(disk);
        DormantLog dormant = new(Dormant, log, batch => Write(log, batch));
        long first = 0;
        for (int i = 0; log.DurableAddress - log.RetainedBytes < 1 << SegmentBits; i++)
        {
            Assert.InRange(i, 0, 100);
            first = disk.Position;
            WriteAndClean(log, dormant);
        }

        for (long position = first; position <= disk.Position; position++)
        {
            EveryImage.Of(disk, position, new PowerLoss(loss, NameLoss.Any), 4, (image, _) =>
            {
                using WriteAheadLog after = Open(image);
                AssertKept(after, after.Recovered[Dormant], 30);
            });
        }
    }

    [Theory]
    [InlineData(12, 16)]
    [InlineData(40, 41)]
    public void A_recovery_follows_a_snapshot_that_was_received(long snapshot, long last)
    {
        SimulatedDisk disk = Prepare(new(1), 5);
        using WriteAheadLog log = Open(disk);
        DormantLog dormant = new(Dormant, log, batch => Write(log, batch));

        dormant.ContinueFrom(Id(snapshot), new([new(new NodeId(1))]));
        dormant.BecomeOnlyVoter(new(new NodeId(1)));

        using WriteAheadLog after = Open(disk.DurableImage());
        Assert.True(after.Recovered[Dormant].Holds(Id(snapshot)));
        Assert.Equal(new LogId(new Term(8), new LogIndex(last)), after.Recovered[Dormant].LastId);
    }

    private static LogId Id(long index) => new(Vote.CurrentTerm, new LogIndex(index));

    private static WriteAheadLog Open(IFileSystem disk) => WriteAheadLog.Open(new SegmentRecordLogFactory(), disk, new()
    {
        Directory = "wal",
        PageSizeBits = SegmentBits,
        MemorySizeBits = SegmentBits + 2,
        SegmentSizeBits = SegmentBits,
        SectorBytes = 512,
    });

    private static SimulatedDisk Prepare(SimulatedDisk disk, int entries)
    {
        using WriteAheadLog log = Open(disk);
        WalBatch batch = new();
        batch.SetHardState(Dormant, Vote);
        batch.Install(Dormant, Id(10), default);
        for (int i = 0; i < entries; i++)
        {
            batch.Append(Dormant, new LogEntry(Id(11 + i), EntryKind.Command, new(i), BitConverter.GetBytes(i)));
        }

        Write(log, batch);
        return disk;
    }

    private static void WriteAndClean(WriteAheadLog log, DormantLog dormant)
    {
        WalBatch batch = new();
        batch.Install(Busy, Id(1), default);
        batch.Append(Busy, new LogEntry(Id(2), EntryKind.Command, default, new byte[3000]));
        Write(log, batch);
        for (long below = log.CleanBelow; below > 0;)
        {
            below = dormant.Clean(below) ? 0 : below;
        }
    }

    private static void Write(WriteAheadLog log, WalBatch batch)
    {
        log.Append(batch);
        log.Flush();
        Assert.Null(log.Fault);
    }

    private static void AssertKept(WriteAheadLog log, RecoveredGroup group, int entries)
    {
        Assert.Equal((Vote, Id(10)), (group.HardState, group.Base));
        Assert.Equal(
            Enumerable.Range(0, entries),
            group.Entries.Select(entry => BitConverter.ToInt32(log.Read(entry.Location).Payload.Span)));
    }
}
