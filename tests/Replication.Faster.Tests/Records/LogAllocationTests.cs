using Replication.Hosting;
using Replication.Primitives;
using Replication.Raft.Primitives;
using Replication.Storage.Wal;

namespace Replication.Faster.Tests.Records;

/// <summary>What the write-ahead log allocates on its writer's thread, on a real disk.</summary>
public sealed class LogAllocationTests : IDisposable
{
    private const int Flushes = 21;
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("replication-allocations");
    private readonly byte[] _payload = new byte[256];
    private readonly WalBatch _batch = new() { Completed = (_, error) => Assert.Null(error) };
    private long _index;

    public void Dispose() => _directory.Delete(recursive: true);

    [Theory]
    [InlineData(false, false, 0)]
    [InlineData(false, true, 0)]
    [InlineData(true, false, 1024)]
    [InlineData(true, true, 1024)]
    public void Nothing_for_an_entry_and_little_for_a_flush(bool isFaster, bool isDirect, long flushBytesMax)
    {
        using WriteAheadLog log = WriteAheadLog.Open(
            isFaster ? new FasterRecordLogFactory() : new SegmentRecordLogFactory(),
            new PhysicalFileSystem(_directory.FullName),
            new RecordLogOptions { Directory = "wal", GrowthBytes = 512 << 10, DirectWrites = isDirect });

        long ofMany = MedianOfFlushes(log, entries: 256);
        long ofOne = MedianOfFlushes(log, entries: 1);

        // What a FasterLog commit allocates varies. One object per entry would exceed the limit several times.
        Assert.InRange(ofMany, 0, flushBytesMax);
        Assert.InRange(ofOne, 0, flushBytesMax);
    }

    // The first makes the buffers, and now and then one begins a page.
    private long MedianOfFlushes(WriteAheadLog log, int entries) =>
        Enumerable.Range(0, Flushes).Select(_ => BytesOfFlush(log, entries)).Order().ElementAt(Flushes / 2);

    private long BytesOfFlush(WriteAheadLog log, int entries)
    {
        long durable = log.DurableAddress;
        long before = GC.GetAllocatedBytesForCurrentThread();
        _batch.Clear();
        for (int i = 0; i < entries; i++)
        {
            LogId id = new(new Term(1), new LogIndex(++_index));
            _batch.Append(new GroupId(1), new LogEntry(id, EntryKind.Command, new HybridTimestamp(_index), _payload));
        }

        log.Append(_batch);
        log.Flush();
        long allocated = GC.GetAllocatedBytesForCurrentThread() - before;
        Assert.InRange(log.DurableAddress - durable, entries * _payload.Length, long.MaxValue);
        return allocated;
    }
}
