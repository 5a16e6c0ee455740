using Replication.Groups.Persistence;
using Replication.Groups.Scheduling;
using Replication.Hosting;
using Replication.Raft.Primitives;
using Replication.Storage.Wal;

namespace Replication.Groups.Shell;

/// <summary>The write-ahead log's writer on a thread of its own, and the threads that wait for flushes that
/// overlap: no others wait for the log's flushes.</summary>
internal sealed class WalLoop : IInbox
{
    private readonly WalWriter _writer;
    private readonly WriteAheadLog _log;
    private readonly MonotonicClock _clock;
    private readonly TimeSpan _hintInterval;
    private readonly StepLoop _loop;
    private readonly SyncThreads _syncers;
    private readonly long _segmentBytes;
    private long _hintedAddress;
    private Instant _hintAt = Instant.Never;
    private LoopInbox[] _executors = [];

    public WalLoop(WriteAheadLog log, RecordLogOptions options, MonotonicClock clock, Action<Exception> failed)
    {
        _log = log;
        _hintInterval = options.HintInterval;
        (_segmentBytes, _hintedAddress) = (1L << options.SegmentSizeBits, log.DurableAddress);
        _clock = clock;
        Inbox = new LoopInbox(clock);
        _syncers = new SyncThreads(options.BegunFlushesMax, Inbox, clock, failed);
        _writer = new WalWriter(log, Inbox.Quiet, [.. Enumerable.Repeat(_syncers, options.BegunFlushesMax)]);
        _loop = new StepLoop("replication log writer", Inbox, Step, failed, stepsInPlace: true);
        Inbox.MayStepAgain = () => !_syncers.IsAwaited;
    }

    public LoopInbox Inbox { get; }

    /// <summary>Gets whether the calling thread has a batch to write: what can be done elsewhere should be.</summary>
    public bool IsAwaited => !Inbox.IsEmpty && IsOwnThread;

    private bool IsOwnThread => _loop.IsOwnThread || _syncers.IsOwnThread;

    /// <summary>Takes a batch, and wakes the thread that will wait for its flush.</summary>
    public void Post(InboxItem item)
    {
        if (item is PersistBatch { MayOverlap: true } && !IsOwnThread)
        {
            Inbox.Add(item);
            _syncers.WakeOne();
        }
        else
        {
            Inbox.Post(item);
        }
    }

    /// <summary>Starts the thread.</summary>
    /// <param name="executors">The inboxes of the executors whose batches come here.</param>
    public void Start(LoopInbox[] executors)
    {
        _executors = executors;
        _syncers.Start();
        _loop.Start();
    }

    /// <summary>Ends the threads; afterwards no flush is under way.</summary>
    public async Task StopAsync()
    {
        await _loop.StopAsync().ConfigureAwait(false);
        await _syncers.StopAsync().ConfigureAwait(false);
        _writer.Append(Inbox.TakeAll());
    }

    private Instant Step(InboxItem? items)
    {
        if (items is not null)
        {
            int underWay = _writer.FlushesUnderWay;
            _writer.Append(items);
            if (underWay > 0 && _log.NeedsFlush)
            {
                // What has just been completed doesn't wait for the disk again.
                RunExecutors(mayRun: false);
            }

            _writer.Flush();
            _hintAt = _writer.FlushesUnderWay == 0 ? _clock.Now + _hintInterval : Instant.Never;
            RunExecutors(mayRun: !_syncers.IsAwaited);
            if (_log.DurableAddress - _hintedAddress >= _segmentBytes && _log.Fault is null)
            {
                // After a crash, a start bypasses the page cache from the hint on. A busy log is never idle.
                WriteHint();
            }
        }
        else if (_clock.Now >= _hintAt)
        {
            // Idle: from now on any damage of what is written is seen as damage, not as a torn tail.
            _hintAt = Instant.Never;
            WriteHint();
        }

        return _hintAt;
    }

    private void WriteHint()
    {
        _hintedAddress = _log.DurableAddress;
        _log.WriteHint();
        if (_log.Fault is { } fault)
        {
            // Nothing waits on a hint: without this an idle host would seem well until its next write.
            throw new StorageFailedException($"The write-ahead log failed: {fault.Message}", fault);
        }
    }

    // Once all batches of the flush are home: what they allow is done by this thread, which is awake, if no batch waits
    // for it.
    private void RunExecutors(bool mayRun)
    {
        foreach (LoopInbox executor in _executors)
        {
            if (mayRun && Inbox.IsEmpty)
            {
                executor.Run();
            }
            else
            {
                executor.Notify();
            }
        }
    }
}
