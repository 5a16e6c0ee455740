using System.Collections.Concurrent;
using Replication.Groups.Persistence;
using Replication.Groups.Scheduling;
using Replication.Raft.Primitives;

namespace Replication.Groups.Shell;

/// <summary>The threads that wait for overlapping flushes, one for each that may be under way. Thread-safe.</summary>
/// <remarks>A thread steps the log's writer before and after its wait, if the writer is idle. A flush then costs one
/// wake-up instead of three.</remarks>
internal sealed class SyncThreads : IInbox
{
    private readonly ConcurrentQueue<LogSync> _waiting = new();
    private readonly LoopInbox _writer;
    private readonly LoopInbox[] _inboxes;
    private readonly StepLoop[] _loops;
    private readonly bool[] _isBusy;

    public SyncThreads(int count, LoopInbox writer, MonotonicClock clock, Action<Exception> failed)
    {
        _writer = writer;
        _isBusy = new bool[count];
        _inboxes = [.. Enumerable.Range(0, count).Select(_ => new LoopInbox(clock))];
        _loops = [.. _inboxes.Select((inbox, i) => new StepLoop("replication log sync", inbox, _ => Step(i), failed))];
    }

    public bool IsOwnThread => Array.Exists(_loops, static loop => loop.IsOwnThread);

    /// <summary>Gets whether the calling thread has a flush to wait for, and so no time for other work.</summary>
    public bool IsAwaited => !_waiting.IsEmpty && IsOwnThread;

    public void Start() => Array.ForEach(_loops, loop => loop.Start());

    /// <summary>Ends the threads, once they have run all syncs. The writer must have stopped.</summary>
    public Task StopAsync() => Task.WhenAll(_loops.Select(loop => loop.StopAsync()));

    /// <summary>Takes a <see cref="LogSync"/> from the writer.</summary>
    public void Post(InboxItem item)
    {
        _waiting.Enqueue((LogSync)item);
        if (!IsOwnThread)
        {
            WakeOne();
        }
    }

    /// <summary>Has a thread look for syncs and step the writer. If all are busy, the first to finish does.</summary>
    public void WakeOne()
    {
        for (int i = 0; i < _isBusy.Length; i++)
        {
            if (!Interlocked.Exchange(ref _isBusy[i], true))
            {
                _inboxes[i].Wake();
                return;
            }
        }
    }

    private Instant Step(int thread)
    {
        do
        {
            Volatile.Write(ref _isBusy[thread], true);
            for (_writer.Run(); _waiting.TryDequeue(out LogSync? sync); _writer.Run())
            {
                if (!_waiting.IsEmpty || !_writer.IsEmpty)
                {
                    // This thread may have been woken for that work too.
                    WakeOne();
                }

                sync.Run();
            }

            // A full fence: either WakeOne finds this thread idle, or the checks below find the work.
            Interlocked.Exchange(ref _isBusy[thread], false);
        }
        while (!_waiting.IsEmpty);

        _writer.Notify();
        return Instant.Never;
    }
}
