using Replication.Groups.Scheduling;

namespace Replication.Groups.Shell;

/// <summary>Threads for work that may block. Each of its queues runs one item at a time, in order.</summary>
/// <remarks>Not the .NET thread pool: blocking there would delay the network and every caller. A thread starts when a
/// queue has work and no thread is idle, and ends after a while without work.</remarks>
internal sealed class WorkerPool
{
    private const int ThreadsMax = 256;
    private static readonly TimeSpan IdleTime = TimeSpan.FromSeconds(10);
    private readonly object _gate = new();
    private readonly Queue<SerialQueue> _ready = new();
    private readonly TaskCompletionSource _ended = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private int _threads;
    private int _idle;
    private bool _isWaking;
    private bool _isStopping;

    /// <summary>Gets whether the calling thread belongs to a pool.</summary>
    [field: ThreadStatic]
    public static bool IsOwnThread { get; private set; }

    /// <summary>Creates a queue for <see cref="BackgroundItem"/>s.</summary>
    public IInbox CreateQueue() => new SerialQueue(this);

    /// <summary>Finishes the queued work and ends the threads.</summary>
    public Task StopAsync()
    {
        lock (_gate)
        {
            _isStopping = true;
            Monitor.PulseAll(_gate);
            return _threads == 0 ? Task.CompletedTask : _ended.Task;
        }
    }

    // One thread is woken at a time, and wakes the next before it runs anything. So no queue waits behind a blocked
    // one, and a burst of short items does not start a thread for each.
    private void Wake()
    {
        if (_isWaking || _ready.Count == 0)
        {
            return;
        }

        if (_idle > 0)
        {
            _isWaking = true;
            Monitor.Pulse(_gate);
        }
        else if (_threads < ThreadsMax)
        {
            StartThread();
        }
    }

    private void StartThread()
    {
        try
        {
            new Thread(Run) { IsBackground = true, Name = "replication worker" }.UnsafeStart();
            _threads++;
            _isWaking = true;
        }
        catch (OutOfMemoryException) when (_threads > 0)
        {
            // The process has reached its thread limit. The existing threads do the work.
        }
    }

    private void Run()
    {
        IsOwnThread = true;
        SerialQueue? queue = null;
        while (Take(ref queue) is { } item)
        {
            item.Run();
        }
    }

    private BackgroundItem? Take(ref SerialQueue? queue)
    {
        lock (_gate)
        {
            if (queue is null)
            {
                _isWaking = false;
            }
            else if (queue.Items.IsEmpty)
            {
                queue.IsScheduled = false;
            }
            else
            {
                _ready.Enqueue(queue);
            }

            bool hasTimedOut = false;
            while (!_ready.TryDequeue(out queue))
            {
                if (_isStopping || (hasTimedOut && _threads > 1))
                {
                    if (--_threads == 0)
                    {
                        _ended.TrySetResult();
                    }

                    return null;
                }

                _idle++;
                hasTimedOut = !Monitor.Wait(_gate, IdleTime);
                _idle--;
                _isWaking = false;
            }

            Wake();
            return queue.Items.RemoveFirst();
        }
    }

    private sealed class SerialQueue(WorkerPool pool) : IInbox
    {
        private ItemList<BackgroundItem> _items;

        public ref ItemList<BackgroundItem> Items => ref _items;

        public bool IsScheduled { get; set; }

        public void Post(InboxItem item)
        {
            lock (pool._gate)
            {
                _items.Add((BackgroundItem)item);
                if (!IsScheduled)
                {
                    IsScheduled = true;
                    pool._ready.Enqueue(this);
                    pool.Wake();
                }
            }
        }
    }
}
