using Replication.Raft.Primitives;

namespace Replication.Groups.Persistence;

/// <summary>Stamps a leader's entries: with its wall clock, and where that is behind the log, with a time that goes on
/// at half the speed of the monotonic clock.</summary>
/// <remarks>
/// A wall clock that was ahead once leaves the log ahead. Were log time to stand until the clock has caught up, no
/// session would expire meanwhile and no overwritten value would be given up; at half speed both take twice as long,
/// and the clock still catches up.
/// </remarks>
internal sealed class LogClock
{
    private HybridTimestamp _last;
    private long _anchorMilliseconds;
    private Instant _anchoredAt;

    /// <summary>Tells whether log time may jump to a client's timestamp. Sessions expire and history ages by log time,
    /// so a client can move it at most a second ahead of the clock.</summary>
    public static bool CanFollow(HybridTimestamp timestamp, long utcUnixMilliseconds) =>
        timestamp.UnixMilliseconds <= utcUnixMilliseconds + 1000;

    /// <summary>Stamps an entry.</summary>
    /// <param name="last">The timestamp of the entry before it.</param>
    /// <param name="utcUnixMilliseconds">The wall clock.</param>
    /// <param name="now">The monotonic clock; never earlier than at the call before.</param>
    /// <returns>A timestamp later than the last one, and never before the wall clock.</returns>
    public HybridTimestamp Next(HybridTimestamp last, long utcUnixMilliseconds, Instant now)
    {
        if (last != _last)
        {
            // Another leader's entry: when it was stamped is not known here.
            Anchor(last.UnixMilliseconds, now);
        }

        long paced = Read(utcUnixMilliseconds, now);
        _last = last.Next(paced);
        return _last;
    }

    /// <summary>Gets the current log time in milliseconds. Later entries of this term exceed it by at least half of
    /// the monotonic time until they are stamped.</summary>
    public long Read(long utcUnixMilliseconds, Instant now)
    {
        long paced = _anchorMilliseconds + ((now - _anchoredAt).Ticks / (2 * TimeSpan.TicksPerMillisecond));
        if (utcUnixMilliseconds >= paced)
        {
            paced = utcUnixMilliseconds;
            Anchor(paced, now);
        }

        return paced;
    }

    /// <summary>Follows a client's timestamp above the last entry, without losing the pace since that entry.</summary>
    public void Raise(HybridTimestamp last, HybridTimestamp raised, Instant now)
    {
        if (last == _last && raised > last)
        {
            _last = raised;
            Read(raised.UnixMilliseconds, now);
        }
    }

    private void Anchor(long milliseconds, Instant now)
    {
        _anchorMilliseconds = milliseconds;
        _anchoredAt = now;
    }
}
