using System.Collections.Concurrent;
using Replication.Kv.History;
using Replication.Raft.Primitives;

namespace Replication.Kv.Leases;

/// <summary>Times the leases of a store on this node's <see cref="QuorumClock"/>.</summary>
/// <remarks>
/// Every replica counts from when it applied a renewal. That is after the client sent it, so no lease expires early,
/// and an election restarts no timer. A restart does; the replicated lease clock then says how much time has certainly
/// passed. <see cref="Notify"/>, <see cref="Remaining"/> and <see cref="AtMost"/> are thread-safe; the executor makes
/// all other calls.
/// </remarks>
internal sealed class LeaseTimers
{
    private readonly ConcurrentQueue<LeaseRow> _notices = new();
    private readonly ConcurrentDictionary<long, Countdown> _running = new(concurrencyLevel: 1, capacity: 0);

    // Only on the leader. A lease has an entry at or before its deadline; ended leases leave theirs behind.
    private PriorityQueue<long, (Instant At, long Id)>? _due;

    /// <summary>Gets or sets how much faster than real time the clock may run.</summary>
    public double Drift { get; set; }

    public QuorumClock Clock { get; } = new();

    public DeadlineQueue Deadlines { get; } = new();

    public Instant Deadline => _due is not null && _due.TryPeek(out _, out var next) ? next.At : Instant.Never;

    public void Notify(in LeaseRow lease) => _notices.Enqueue(lease);

    /// <summary>Gets the time on this clock after which a duration has certainly passed.</summary>
    public TimeSpan AtLeast(long milliseconds) => TimeSpan.FromMilliseconds(Math.Max(0, milliseconds) * (1 + Drift));

    /// <summary>Gets the milliseconds that have certainly passed during a time on this clock.</summary>
    public long Elapsed(TimeSpan measured) => (long)(measured.TotalMilliseconds / (1 + Drift));

    /// <summary>Gets an upper bound of the milliseconds that a lease has left.</summary>
    public long AtMost(in LeaseRow lease) =>
        _running.TryGetValue(lease.Id, out Countdown timer) && timer.RenewedBy == lease.RenewedBy
            ? Math.Clamp(Elapsed(timer.Deadline - Clock.Now) + 1, 0, lease.Ttl)
            : lease.Ttl;

    public TimeSpan Remaining(in LeaseRow lease, long leaseClock, Instant monotonic)
    {
        Instant now = Clock.At(monotonic);
        double left = Math.Min(lease.Ttl, lease.ExpiresAt - leaseClock);
        if (_running.TryGetValue(lease.Id, out Countdown timer) && timer.RenewedBy == lease.RenewedBy)
        {
            left = Math.Min(left, ((timer.Deadline - now) - AtLeast(lease.Ttl)).TotalMilliseconds + lease.Ttl);
        }

        return TimeSpan.FromMilliseconds(Math.Max(0, (long)left));
    }

    /// <summary>Starts and stops timers as the state machine has asked. An id of 0 stops all.</summary>
    public void Update(Instant monotonic)
    {
        Clock.Advance(monotonic);
        while (_notices.TryDequeue(out LeaseRow lease))
        {
            if (lease.Id == 0)
            {
                _running.Clear();
                Deadlines.Clear();
                _due = null;
            }
            else if (lease.Ttl == 0)
            {
                _running.TryRemove(lease.Id, out _);
                Deadlines.Remove(lease.Id);
            }
            else if (lease.Deadline is { } deadline)
            {
                Deadlines.Add(lease.Id, deadline, lease.RenewedBy);
            }
            else
            {
                Countdown timer = new(Clock.Now + AtLeast(lease.Ttl), lease.ExpiresAt, lease.RenewedBy);
                if (!_running.ContainsKey(lease.Id))
                {
                    _due?.Enqueue(lease.Id, (timer.Deadline, lease.Id));
                }

                _running[lease.Id] = timer;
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
        if (_due is null || _due.Count > (2 * head.Leases) + 4096)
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

    // Ties are broken by id, so the order of the dictionary has no effect.
    private PriorityQueue<long, (Instant, long)> Schedule(long leaseClock, Instant now)
    {
        PriorityQueue<long, (Instant, long)> due = new();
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

    private readonly record struct Countdown(Instant Deadline, long ExpiresAt, long RenewedBy);
}
