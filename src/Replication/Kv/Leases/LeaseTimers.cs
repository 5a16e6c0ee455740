using System.Collections.Concurrent;
using Replication.Kv.History;
using Replication.Raft.Primitives;
using Replication.Storage.Engine;

namespace Replication.Kv.Leases;

/// <summary>Times the leases of a store on this node's <see cref="QuorumClock"/>.</summary>
/// <remarks>
/// Every replica counts from when it applied a renewal. That is after the client sent it, so no lease expires early,
/// and an election restarts no timer. A restart does; the replicated lease clock then says how much time has certainly
/// passed. Only the leases that end next are in memory. Pages of the <see cref="LeaseIndex"/> arrive in one queue with
/// the state machine's changes, so each page is current when it is taken. The engine's owner calls
/// <see cref="Notify"/>, <see cref="KeepStarts"/> and <see cref="Reload"/>, and any thread <see cref="Remaining"/> and
/// <see cref="AtMost"/>. The executor makes all other calls.
/// </remarks>
internal sealed class LeaseTimers
{
    public const int DefaultCapacity = 32_768;

    private const int MaxPageLeases = 2048;

    private readonly ConcurrentQueue<(LeaseRow Lease, Action? Instead)> _notices = new();
    private readonly LeaseWindow _timed = new(LeaseOrder.LeaseClock);
    private readonly RenewalTimes _renewals = new();
    private readonly ConcurrentDictionary<long, Countdown> _running = new(concurrencyLevel: 1, capacity: 0);

    // Only on the leader. A lease has an entry at or before its deadline; ended leases leave theirs behind.
    private PriorityQueue<long, (Instant At, long Id)>? _due;
    private IndexState _index;
    private long _lastEntry;
    private bool _hasSeenKeyTtl;

    private enum IndexState
    {
        Complete,
        Unchecked,
        Rebuilding,
    }

    /// <summary>Gets or sets the most leases of each <see cref="LeaseOrder"/> in memory; at least 2.</summary>
    public int Capacity { get; set; } = DefaultCapacity;

    public int Count => _running.Count + Deadlines.Count;

    /// <summary>Gets whether every lease with a time to live has a timer.</summary>
    public bool HasAllTimers => _index == IndexState.Complete && _timed.IsComplete;

    public bool NeedsLoad => _index != IndexState.Complete || IsLow(_timed) || IsLow(Deadlines);

    /// <summary>Gets a number that rises while overdue keys are being found or deleted.</summary>
    public long DeadlineProgress { get; private set; }

    /// <summary>Gets a number that rises while leases with a time to live are being found or ended.</summary>
    public long TtlProgress { get; private set; }

    /// <summary>Gets whether a key may have its own time to live.</summary>
    public bool MayHaveKeyTtls => !HasAllTimers || (_hasSeenKeyTtl && _timed.Count > 0);

    /// <summary>Gets or sets how much faster than real time the clock may run.</summary>
    public double Drift { get; set; }

    public QuorumClock Clock { get; } = new();

    public LeaseWindow Deadlines { get; } = new(LeaseOrder.WallClock);

    public Instant Deadline => _due is not null && _due.TryPeek(out _, out var next) ? next.At : Instant.Never;

    public void Notify(in LeaseRow lease) => _notices.Enqueue((lease, null));

    /// <summary>Makes the next <see cref="Reload"/> continue the timers of the leases that were not renewed.</summary>
    public void KeepStarts() => Post(NoteStarts);

    /// <summary>Forgets all leases, and restarts those of the state after an entry.</summary>
    public void Reload(LogIndex entry, bool hasLeases) => Post(() =>
    {
        (_due, _lastEntry, _index) = (null, entry.Value, hasLeases ? IndexState.Unchecked : IndexState.Complete);
        _running.Clear();
        _timed.Clear(isComplete: !hasLeases);
        Deadlines.Clear(isComplete: !hasLeases);
        NoteTime();
    });

    /// <summary>Plans the next page of disk work, for the engine's owner to run between two entries.</summary>
    /// <param name="engine">The engine.</param>
    /// <param name="mayWrite">Whether there is memory to continue a rebuild.</param>
    /// <returns>Null if nothing can be done now.</returns>
    public Action? PlanLoad(IRevisionEngine engine, bool mayWrite)
    {
        int count = Math.Min(Capacity / 2, MaxPageLeases);
        bool rebuilds = _index == IndexState.Unchecked || (_index == IndexState.Rebuilding && mayWrite);
        return (rebuilds ? PlanRebuild(engine, count) : null)
            + PlanRefill(engine, Deadlines, count) + PlanRefill(engine, _timed, count);
    }

    /// <summary>Tells whether a deadline up to a Unix time exists, or may still be found on disk.</summary>
    public bool MayHaveDeadlineBy(long milliseconds) =>
        _index != IndexState.Complete || (Deadlines.Next ?? Deadlines.Through.Time) <= milliseconds;

    /// <summary>Tells whether a time to live that ends by a reading of the lease clock exists, or may still be found on
    /// disk.</summary>
    public bool MayHaveTtlBy(long leaseClock) =>
        _index != IndexState.Complete || (_timed.Next ?? _timed.Through.Time) <= leaseClock;

    /// <summary>Gets the time on this clock after which a duration has certainly passed.</summary>
    public TimeSpan AtLeast(long milliseconds) => TimeSpan.FromMilliseconds(Math.Max(0, milliseconds) * (1 + Drift));

    /// <summary>Gets the milliseconds that have certainly passed during a time on this clock.</summary>
    public long Elapsed(TimeSpan measured) => (long)(measured.TotalMilliseconds / (1 + Drift));

    /// <summary>Gets an upper bound of the milliseconds that a lease has left.</summary>
    public long AtMost(in LeaseRow lease) =>
        TimerOf(lease) is { } timer ? Math.Clamp(Elapsed(timer.Deadline - Clock.Now) + 1, 0, lease.Ttl) : lease.Ttl;

    public TimeSpan Remaining(in LeaseRow lease, long leaseClock, Instant monotonic)
    {
        Instant now = Clock.At(monotonic);
        double left = Math.Min(lease.Ttl, lease.ExpiresAt - leaseClock);
        if (TimerOf(lease) is { } timer)
        {
            left = Math.Min(left, ((timer.Deadline - now) - AtLeast(lease.Ttl)).TotalMilliseconds + lease.Ttl);
        }

        return TimeSpan.FromMilliseconds(Math.Max(0, (long)left));
    }

    /// <summary>Starts and stops timers as the state machine has asked.</summary>
    public void Update(Instant monotonic)
    {
        Clock.Advance(monotonic);
        while (_notices.TryDequeue(out var notice))
        {
            LeaseRow lease = notice.Lease;
            if (notice.Instead is { } action)
            {
                action();
            }
            else if (lease.Ttl == 0)
            {
                _running.TryRemove(lease.Id, out _);
                TtlProgress += _timed.Remove(lease.Id) ? 1 : 0;
                DeadlineProgress += Deadlines.Remove(lease.Id) ? 1 : 0;
            }
            else
            {
                _lastEntry = lease.RenewedBy;
                NoteTime();
                Put(lease);
            }
        }
    }

    /// <summary>Scans all timers for one that has run out.</summary>
    public bool HasExpired() => _running.Any(timer => timer.Value.Deadline <= Clock.Now);

    public void StopLeading() => _due = null;

    /// <summary>Lists expired leases as pairs of id and renewal index; null if there are none. Each is listed again at
    /// <paramref name="retryAt"/> if it is still there.</summary>
    public List<long>? TakeExpired(StoreHead head, Instant now, Instant retryAt, int max)
    {
        if (_due is null || _due.Count > (2 * _timed.Count) + 4096)
        {
            _due = Schedule(head.LeaseClock, now);
        }

        List<long>? expired = null;
        while (Deadline <= now && max > 0)
        {
            long id = _due.Dequeue();
            if (_running.TryGetValue(id, out Countdown timer))
            {
                _due.Enqueue(id, (timer.Deadline <= now ? retryAt : timer.Deadline, id));
                if (timer.Deadline <= now)
                {
                    (expired ??= []).AddRange(id, timer.RenewedBy);
                    max--;
                }
            }
        }

        return expired;
    }

    private void Post(Action action) => _notices.Enqueue((default, action));

    private bool IsLow(LeaseWindow window) => !window.IsComplete && window.Count <= Capacity / 2;

    private Action PlanRebuild(IRevisionEngine engine, int count) => () =>
    {
        LeaseRow[] page = LeaseIndex.Rebuild(engine, count);
        Post(() =>
        {
            Array.ForEach(page, Put);
            _index = page.Length < count ? IndexState.Complete : IndexState.Rebuilding;
            DeadlineProgress++;
            TtlProgress++;
        });
    };

    private Action? PlanRefill(IRevisionEngine engine, LeaseWindow window, int count)
    {
        LeaseEnd after = window.Through;
        return !IsLow(window) ? null : () =>
        {
            LeaseRow[] page = LeaseIndex.Read(engine, window.Order, after, count);
            Post(() =>
            {
                // If the window has shrunk meanwhile, the page would leave a gap.
                if (window.Through == after)
                {
                    window.Through = page.Length < count ? LeaseEnd.Max : LeaseEnd.Of(page[^1]);
                    Array.ForEach(page, Put);
                }
            });
        };
    }

    private void Put(LeaseRow lease)
    {
        if (lease.Deadline is not null)
        {
            if (Deadlines.TryPut(lease) && Deadlines.Count > Capacity)
            {
                Deadlines.EvictLast();
            }

            return;
        }

        _hasSeenKeyTtl = lease.IsKeyTtl || (_hasSeenKeyTtl && !(HasAllTimers && _timed.Count == 0));
        if (!_timed.TryPut(lease))
        {
            _running.TryRemove(lease.Id, out _);
            return;
        }

        Countdown timer = TimerOf(lease) ?? StartedAt(Clock.Now, lease);
        if (!_running.ContainsKey(lease.Id))
        {
            _due?.Enqueue(lease.Id, (timer.Deadline, lease.Id));
        }

        _running[lease.Id] = timer;
        if (_timed.Count > Capacity)
        {
            EvictTimer();
        }
    }

    // While all timers fit, they know their own starts, and a small store pays nothing for the times of entries.
    private void NoteTime()
    {
        if (!HasAllTimers)
        {
            _renewals.Add(_lastEntry, Clock.Now);
        }
    }

    private void EvictTimer()
    {
        NoteStarts();
        _running.TryRemove(_timed.EvictLast(), out _);
    }

    private void NoteStarts()
    {
        if (HasAllTimers)
        {
            foreach (Countdown timer in _running.Values.OrderBy(timer => (timer.RenewedBy, timer.Start)))
            {
                _renewals.Add(timer.RenewedBy, timer.Start);
            }
        }
    }

    private Countdown StartedAt(Instant start, in LeaseRow lease) =>
        new(start, start + AtLeast(lease.Ttl), lease.ExpiresAt, lease.RenewedBy);

    private Countdown? TimerOf(in LeaseRow lease)
    {
        if (_running.TryGetValue(lease.Id, out Countdown timer) && timer.RenewedBy == lease.RenewedBy)
        {
            return timer;
        }

        if (_renewals.TimeOf(lease.RenewedBy) is not { } start)
        {
            return null;
        }

        timer = StartedAt(start, lease);
        return _renewals.LagSince(lease.RenewedBy) + AtLeast(lease.ExpiresAt) is { } byLeaseClock
            && byLeaseClock < timer.Deadline - default(Instant)
            ? timer with { Deadline = new(byLeaseClock.Ticks * TimeSpan.NanosecondsPerTick) }
            : timer;
    }

    // Ties are broken by id, so the order of the dictionary has no effect.
    private PriorityQueue<long, (Instant, long)> Schedule(long leaseClock, Instant now)
    {
        PriorityQueue<long, (Instant, long)> due = new();
        _renewals.AddLag(_lastEntry, now - default(Instant) - AtLeast(leaseClock));
        foreach ((long id, Countdown timer) in _running.ToArray())
        {
            Instant byLeaseClock = now + AtLeast(timer.ExpiresAt - leaseClock);
            if (byLeaseClock < timer.Deadline)
            {
                _running[id] = timer with { Deadline = byLeaseClock };
            }

            due.Enqueue(id, (Instant.Min(timer.Deadline, byLeaseClock), id));
        }

        return due;
    }

    private readonly record struct Countdown(Instant Start, Instant Deadline, long ExpiresAt, long RenewedBy);
}
