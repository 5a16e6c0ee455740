using Replication.Groups;
using Replication.Groups.Shell;
using Replication.Primitives;
using Replication.Raft.Primitives;
using Replication.Storage.Files;
using Replication.Storage.Records;
using Replication.Storage.Wal;

namespace Replication.Tests.Groups;

/// <summary>The log's writer on its thread, seen by how often it asks a clock that stands still.</summary>
public sealed class WalLoopTests : IDisposable
{
    private const int Batches = 10;
    private readonly RecordLogOptions _options = new() { Directory = "wal", BegunFlushesMax = 2 };
    private readonly TaskCompletionSource _allDurable = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly StillTime _time = new();
    private readonly WriteAheadLog _log;

    public WalLoopTests() =>
        _log = WriteAheadLog.Open(new SegmentRecordLogFactory(), new InMemoryFileSystem(), _options);

    public void Dispose() => _log.Dispose();

    [Fact]
    public async Task A_poll_ends_when_the_next_batch_is_there()
    {
        await WriteAllAsync(overlaps: false);

        // Only behind the last was there nothing.
        Assert.InRange(_time.Looks, BusyPoll.LooksMax, 2 * BusyPoll.LooksMax);
    }

    [Fact]
    public async Task Flushes_that_overlap_are_not_polled_for()
    {
        await WriteAllAsync(overlaps: true);

        Assert.InRange(_time.Looks, 1, BusyPoll.LooksMax / 2);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void The_processor_is_offered_only_behind_a_batch_that_goes_first(bool goesFirst)
    {
        WalLoop loop = new(_log, _options, new MonotonicClock(_time), polls: false, _allDurable.SetException);
        int looks = _time.Looks;

        loop.Batches.Post(new PersistBatch(loop.Inbox) { GoesFirst = goesFirst });

        // An offer is timed.
        Assert.Equal(goesFirst, _time.Looks > looks);
        Assert.False(loop.Inbox.IsEmpty);
    }

    private async Task WriteAllAsync(bool overlaps)
    {
        WalLoop loop = new(_log, _options, new MonotonicClock(_time), polls: true, _allDurable.SetException);
        loop.Start([]);
        Write(loop, term: 1, overlaps);
        await _allDurable.Task.WaitAsync(TimeSpan.FromSeconds(30));
        await loop.StopAsync();
    }

    // Each comes when the one before is durable.
    private void Write(WalLoop loop, int term, bool overlaps)
    {
        if (term > Batches)
        {
            _allDurable.SetResult();
            return;
        }

        PersistBatch batch = new(loop.Inbox) { MayOverlap = overlaps };
        batch.Wal.Completed = (_, _) => Write(loop, term + 1, overlaps);
        batch.Wal.SetHardState(new GroupId(1), new HardState(new Term(term), NodeId.None));
        loop.Inbox.Post(batch);
    }

    private sealed class StillTime : TimeProvider
    {
        private int _looks;

        public int Looks => Volatile.Read(ref _looks);

        public override long GetTimestamp()
        {
            Interlocked.Increment(ref _looks);
            return 0;
        }
    }
}
