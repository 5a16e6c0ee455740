using Replication.Groups.Shell;
using Replication.Kv.History;

namespace Replication.Kv.Shell;

/// <summary>The watchers that have read everything. One pass over new history wakes those whose keys changed, and
/// advances the others. Thread-safe.</summary>
internal sealed class IdleWatchers(LocalReplica replica, ChangeFeed feed)
{
    private const int PassBytes = 4 << 20;

    // Ranges that are not prefixes may be examined in vain. A pause after many leaves the processors to the writers.
    private const int WatchersPerPauseMillisecond = 250;

    private readonly Lock _gate = new();
    private readonly HashSet<Waiter> _waiters = [];
    private readonly KeyWatchers _byKey = new();
    private volatile bool _hasWaiters;
    private Exception? _end;
    private int _signals;

    /// <summary>Gets how many watchers all passes together have examined without waking them.</summary>
    public long Visits { get; private set; }

    /// <summary>Notes that the store has published changes. Never blocks.</summary>
    public void Signal()
    {
        // Pairs with the barrier in BeginWait: either this sees the waiter, or the waiter sees the changes.
        Interlocked.MemoryBarrier();
        if (_hasWaiters && Interlocked.Increment(ref _signals) == 1)
        {
            ThreadPool.UnsafeQueueUserWorkItem(static idle => _ = idle.RunAsync(), this, preferLocal: false);
        }
    }

    /// <summary>Fails all waits, now and later.</summary>
    public void End(Exception reason)
    {
        lock (_gate)
        {
            _end ??= reason;
        }

        WakeAll();
    }

    /// <summary>Has every watcher read again.</summary>
    public void WakeAll()
    {
        lock (_gate)
        {
            _byKey.WakeAll();
            Array.ForEach(Waiters(), waiter => waiter.TrySetResult());
        }
    }

    /// <summary>Starts a wait that completes when one of some keys changes, or earlier.</summary>
    public Waiter BeginWait(WatchedKeys keys, HistoryMark position)
    {
        Waiter waiter = new(keys) { Position = position };
        if (replica.Head!.EndOffset - position.Offset > PassBytes / 4)
        {
            // A slow consumer catches up by itself, so that passes do not go back for it.
            waiter.SetResult();
            return waiter;
        }

        lock (_gate)
        {
            _hasWaiters = _end is null ? _byKey.TryAdd(waiter) || _waiters.Add(waiter) : throw HostErrors.For(_end);
        }

        Interlocked.MemoryBarrier();
        if (replica.Group.Repair?.Damage is not null)
        {
            waiter.TrySetResult();
        }
        else if (IsBehind(position, replica.Head))
        {
            Signal();
        }

        return waiter;
    }

    /// <summary>Ends a wait, and returns a position that skips no change of its keys.</summary>
    public HistoryMark EndWait(Waiter waiter)
    {
        lock (_gate)
        {
            Abandon(waiter);
            return _end is null ? waiter.Position : throw HostErrors.For(_end);
        }
    }

    /// <summary>Forgets a wait. Never throws.</summary>
    public void Abandon(Waiter waiter)
    {
        lock (_gate)
        {
            _waiters.Remove(waiter);
            _byKey.Remove(waiter);
            _hasWaiters = _waiters.Count > 0 || _byKey.Position is not null;
        }
    }

    // A new snapshot on a standby can lower the revision, and an oversized revision adds no bytes.
    private static bool IsBehind(in HistoryMark position, StoreHead head) =>
        position.Offset < head.EndOffset || (position.Offset == head.EndOffset && position.Revision < head.Revision);

    private Waiter[] Waiters()
    {
        lock (_gate)
        {
            return [.. _waiters];
        }
    }

    // Runs only while there are signals, and one at a time.
    private async Task RunAsync()
    {
        int handled;
        do
        {
            handled = Volatile.Read(ref _signals);
            Waiter[] waiters = Waiters();
            int visits = CatchUp([.. waiters], replica.Head!) + waiters.Count(waiter => !waiter.Task.IsCompleted);
            lock (_gate)
            {
                _waiters.RemoveWhere(waiter => !waiter.Task.IsCompleted && _end is null && _byKey.TryAdd(waiter));
            }

            Visits += visits;
            await Task.Delay(visits / WatchersPerPauseMillisecond).ConfigureAwait(false);
        }
        while (Interlocked.Add(ref _signals, -handled) > 0);
    }

    // Returns how many watchers at the shared position it has examined in vain.
    private int CatchUp(List<Waiter> behind, StoreHead head)
    {
        int unaffected = 0;
        Predicate<Waiter> isDone = waiter => waiter.Task.IsCompleted || !IsBehind(waiter.Position, head);
        try
        {
            for (behind.RemoveAll(isDone); Oldest(behind, head) is { } from; behind.RemoveAll(isDone))
            {
                (ChangeIndex keys, HistoryMark end) = feed.ReadKeys(from, PassBytes);
                lock (_gate)
                {
                    behind.ForEach(waiter => waiter.Offer(keys, end));
                    unaffected += _byKey.Offer(from, keys, end);
                }
            }
        }
        catch (Exception)
        {
            // Each watcher reads for itself, and reports the error if it concerns it.
            behind.ForEach(waiter => waiter.TrySetResult());
            lock (_gate)
            {
                _byKey.WakeAll();
            }
        }

        return unaffected;
    }

    private HistoryMark? Oldest(List<Waiter> behind, StoreHead head)
    {
        HistoryMark? oldest = behind.MinBy(waiter => (waiter.Position.Offset, waiter.Position.Revision))?.Position;
        lock (_gate)
        {
            return _byKey.Position is { } shared && IsBehind(shared, head)
                && (oldest is null || KeyWatchers.Precedes(shared, oldest.Value)) ? shared : oldest;
        }
    }

    internal sealed class Waiter(WatchedKeys watched)
        : TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously)
    {
        public WatchedKeys Keys => watched;

        /// <summary>Gets or sets the set of <see cref="KeyWatchers"/> that holds it.</summary>
        public HashSet<Waiter>? Bucket { get; set; }

        public HistoryMark Position { get; set; }

        public void Offer(ChangeIndex keys, in HistoryMark end)
        {
            if (Position.Revision >= end.Revision)
            {
                return;
            }

            if (watched.AnyIn(keys))
            {
                TrySetResult();
            }
            else
            {
                Position = end;
            }
        }
    }
}
