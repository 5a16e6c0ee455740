using Replication.Raft.Primitives;

namespace Replication.Kv.Leases;

/// <summary>Remembers when this node applied log entries, so that a lease on disk needs no timer. Thread-safe.
/// </summary>
/// <remarks>Its size is logarithmic in the uptime, because older entries share a time. That time is never too early,
/// and too late by at most a thousandth of its age.</remarks>
internal sealed class RenewalTimes
{
    private const int Precision = 1000;
    private const int MinPeriods = 1024;
    private const int MaxReadings = 64;

    private static readonly Comparer<Period> ByIndex =
        Comparer<Period>.Create((left, right) => left.Through.CompareTo(right.Through));

    private readonly Lock _lock = new();
    private readonly List<Period> _periods = [];

    // Ascending in both fields: the lease clock loses the time that its ticks take to commit.
    private readonly List<(long Through, TimeSpan Lag)> _readings = [];
    private int _mergeAt = MinPeriods;

    public int Count => _periods.Count;

    /// <summary>Notes that all entries up to an index were applied by now.</summary>
    public void Add(long index, Instant now)
    {
        lock (_lock)
        {
            if (_periods is [.., var last] && (index <= last.Through || now <= last.End))
            {
                _periods[^1] = last with { Through = Math.Max(index, last.Through) };
                return;
            }

            _periods.Add(new(index, now, now));
            if (_periods.Count >= _mergeAt)
            {
                Merge(now);
            }
        }
    }

    /// <summary>Notes how far the lease clock was behind this node's clock after an entry. That bounds the leases
    /// written until then, and no later one.</summary>
    public void AddLag(long index, TimeSpan lag)
    {
        lock (_lock)
        {
            while (_readings is [.., var last] && (last.Lag >= lag || _readings.Count == MaxReadings))
            {
                _readings.RemoveAt(_readings.Count - 1);
            }

            _readings.Add((index, lag));
        }
    }

    /// <summary>Gets a time by which an entry was applied; null if unknown.</summary>
    public Instant? TimeOf(long index)
    {
        lock (_lock)
        {
            int found = _periods.BinarySearch(new Period { Through = index }, ByIndex);
            int at = found < 0 ? ~found : found;
            return at < _periods.Count ? _periods[at].End : null;
        }
    }

    /// <summary>Gets the least lag that was noted since an entry; null if none was.</summary>
    public TimeSpan? LagSince(long index)
    {
        lock (_lock)
        {
            int at = _readings.FindIndex(reading => reading.Through >= index);
            return at < 0 ? null : _readings[at].Lag;
        }
    }

    private void Merge(Instant now)
    {
        int kept = 1;
        for (int at = 1; at < _periods.Count; at++)
        {
            Period joined = _periods[at] with { Start = _periods[kept - 1].Start };
            if (joined.End - joined.Start <= (now - joined.End) / Precision)
            {
                _periods[kept - 1] = joined;
            }
            else
            {
                _periods[kept++] = _periods[at];
            }
        }

        _periods.RemoveRange(kept, _periods.Count - kept);
        _mergeAt = kept + Math.Max(MinPeriods, kept / 4);
    }

    private readonly record struct Period(long Through, Instant Start, Instant End);
}
