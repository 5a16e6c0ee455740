using Replication.Groups.Scheduling;

namespace Replication.Groups.Prefetching;

/// <summary>Fetches the rows of all groups of a node in order of arrival, several at a time. Thread-safe.</summary>
/// <param name="lanes">Serial queues of workers, one for each concurrent read. Their owner awaits them.</param>
/// <param name="cacheBytes">The size of the block cache.</param>
internal sealed class PrefetchPool(IEnumerable<IInbox> lanes, long cacheBytes)
{
    public const int Lanes = 32;

    private const int HintBytes = 64;

    private readonly Lock _lock = new();
    private readonly Queue<Job> _jobs = new();
    private readonly Stack<IInbox> _idle = new(lanes);
    private readonly long _limitBytes = Math.Min(cacheBytes / 4, 32 << 20);
    private long _queuedBytes;
    private int _nextRow;
    private int _groups;

    /// <summary>Gets how much a group may fetch ahead. More could leave the cache before it is used.</summary>
    public long WindowBytes => _limitBytes / Math.Max(1, Volatile.Read(ref _groups));

    /// <summary>Gets whether the queue keeps as much memory alive as it may.</summary>
    public bool IsFull => Volatile.Read(ref _queuedBytes) >= _limitBytes / 2;

    /// <summary>Changes the number of groups that share the window.</summary>
    public void CountGroups(int change) => Interlocked.Add(ref _groups, change);

    /// <summary>Queues rows, unless the queue is full.</summary>
    /// <param name="entry">The entry that needs them.</param>
    /// <param name="rows">The rows, which the pool takes over.</param>
    /// <param name="heldBytes">The memory that their keys keep alive.</param>
    public void Add(PrefetchedEntry entry, List<RowHint> rows, long heldBytes)
    {
        lock (_lock)
        {
            if (rows.Count == 0 || IsFull)
            {
                return;
            }

            Job job = new(entry, rows, heldBytes + ((long)rows.Capacity * HintBytes));
            _jobs.Enqueue(job);
            _queuedBytes += job.Bytes;
            for (int i = 0; i < rows.Count && _idle.TryPop(out IInbox? lane); i++)
            {
                lane.Post(new LaneRun(this, lane, new FailureRelay(entry.Home)));
            }
        }
    }

    private void Drain(IInbox lane)
    {
        while (Take(lane, out RowHint row) is { } entry)
        {
            if (entry.Source.Fetch(row) is { } further)
            {
                Add(entry, further, further.Sum(static each => (long)each.Key.Length + HintBytes));
            }
        }
    }

    private PrefetchedEntry? Take(IInbox lane, out RowHint row)
    {
        lock (_lock)
        {
            while (_jobs.TryPeek(out Job job))
            {
                if (_nextRow < job.Rows.Count && !job.Entry.IsObsolete)
                {
                    row = job.Rows[_nextRow++];
                    return job.Entry;
                }

                _queuedBytes -= _jobs.Dequeue().Bytes;
                _nextRow = 0;
            }

            _idle.Push(lane);
            row = default;
            return null;
        }
    }

    private readonly record struct Job(PrefetchedEntry Entry, List<RowHint> Rows, long Bytes);

    private sealed class LaneRun(PrefetchPool pool, IInbox lane, IInbox home) : BackgroundItem(home)
    {
        public bool HasSucceeded { get; private set; }

        protected override string Name => "Prefetching rows";

        protected override void Work()
        {
            pool.Drain(lane);
            HasSucceeded = true;
        }

        protected override void Completed(GroupExecutor executor)
        {
        }
    }

    // Nothing waits for a lane, so only an unexpected exception is worth a turn of the executor.
    private sealed class FailureRelay(IInbox home) : IInbox
    {
        public void Post(InboxItem item)
        {
            if (item is LaneRun { HasSucceeded: false })
            {
                home.Post(item);
            }
        }
    }
}
