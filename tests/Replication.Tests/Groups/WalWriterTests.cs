using Replication.Groups.Persistence;
using Replication.Groups.Scheduling;
using Replication.Hosting;
using Replication.Raft.Primitives;
using Replication.Storage.Wal;

namespace Replication.Tests.Groups;

public sealed class WalWriterTests : IDisposable
{
    private static readonly GroupId Group = new(1);
    private readonly InMemoryFileSystem _memory = new();
    private readonly FaultyDisk _disk;
    private readonly WriteAheadLog _log;
    private readonly WalWriter _writer;
    private readonly Collector _syncs = new();
    private readonly Collector _back = new();
    private readonly List<(int Term, Exception? Error)> _completed = [];

    public WalWriterTests()
    {
        _disk = new FaultyDisk(_memory);
        _log = Open(_disk);
        _writer = new WalWriter(_log, _back, [_syncs, _syncs]);
    }

    public void Dispose() => _log.Dispose();

    [Fact]
    public void A_flush_that_is_done_first_waits_for_the_one_before()
    {
        Write(1);
        Write(2);

        Sync(1);
        Assert.Empty(_completed);

        Sync(0);
        Assert.Equal([(1, null), (2, null)], _completed);
    }

    [Fact]
    public void Beyond_the_most_that_may_overlap_batches_gather_for_one_flush()
    {
        Array.ForEach([1, 2, 3, 4], term => Write(term));
        Assert.Equal(2, _syncs.Count);

        Sync(0);
        Assert.Equal([(1, null)], _completed);
        Assert.Equal(3, _syncs.Count);

        Sync(1);
        Sync(2);
        Assert.Equal([1, 2, 3, 4], _completed.Select(batch => batch.Term));
        using WriteAheadLog after = Open(_memory.CrashClone());
        Assert.Equal(new Term(4), after.Recovered[Group].HardState.CurrentTerm);
    }

    [Theory]
    [InlineData(false, false)]
    [InlineData(true, true)]
    public void A_batch_for_a_quick_disk_or_one_that_gives_segments_up_is_flushed_alone(bool mayOverlap, bool forgets)
    {
        Write(1);
        Write(2, mayOverlap, forgets);
        Assert.Empty(_completed);

        Sync(0);

        Assert.Single(_syncs);
        Assert.Equal([(1, null), (2, null)], _completed);
    }

    [Fact]
    public void A_later_flush_that_fails_ends_all_batches_while_an_earlier_one_hangs()
    {
        Array.ForEach([1, 2, 3], term => Write(term));
        _disk.FailsSyncs = true;

        Sync(1);

        Assert.Equal([1, 2, 3], _completed.Select(batch => batch.Term));
        Assert.All(_completed, batch => Assert.IsType<StorageFailedException>(batch.Error));
        _disk.FailsSyncs = false;
        Sync(0);
        Write(4);
        Assert.Equal(4, _completed.Count);
        Assert.IsType<StorageFailedException>(_completed[3].Error);
    }

    private static WriteAheadLog Open(IFileSystem files) => WriteAheadLog.Open(
        new SegmentRecordLogFactory(), files, new RecordLogOptions { Directory = "wal", BegunFlushesMax = 2 });

    private void Write(int term, bool mayOverlap = true, bool forgets = false)
    {
        PersistBatch batch = new(new Collector()) { MayOverlap = mayOverlap };
        batch.Wal.Completed = (_, error) => _completed.Add((term, error));
        batch.Wal.SetHardState(Group, new HardState(new Term(term), NodeId.None));
        if (forgets)
        {
            batch.Wal.Forget(new GroupId(2));
        }

        Step(batch);
    }

    private void Sync(int number)
    {
        ((LogSync)_syncs[number]).Run();
        Step(_back[^1]);
    }

    private void Step(InboxItem item)
    {
        _writer.Append(item);
        _writer.Flush();
    }

    private sealed class Collector : List<InboxItem>, IInbox
    {
        public void Post(InboxItem item) => Add(item);
    }
}
