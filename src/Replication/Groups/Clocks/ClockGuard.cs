using Replication.Raft.Primitives;

namespace Replication.Groups.Clocks;

/// <summary>Keeps a wall clock that jumped far ahead out of log time, which can never go back. A node has one.
/// Thread-safe.</summary>
/// <remarks>The guard holds a trusted time that advances with the monotonic clock, so idle time is not a jump. All
/// times are in milliseconds since 1970-01-01 UTC.</remarks>
internal sealed class ClockGuard
{
    /// <summary>How far the wall clock may be ahead of the trusted time without confirmation.</summary>
    public const long MaxJump = 30 * TimeSpan.MillisecondsPerDay;

    /// <summary>How far two clocks may differ and still confirm each other.</summary>
    public const long Tolerance = 5 * TimeSpan.MillisecondsPerMinute;

    // A time before the year 2000 comes from a clock that was never set. Setting that clock is not a jump.
    private const long MinTime = 946_684_800_000;

    // A client can move log time a second ahead of the clock. Following it would let the next request add another.
    private const long LogSlack = 2000;
    private const long Unknown = long.MinValue;

    // The trusted time minus the monotonic clock.
    private long _offset = Unknown;
    private long? _followedAt;

    /// <summary>Gets whether no time is ever recorded, so that a test's clock may jump freely.</summary>
    public bool IsDisabled { get; init; }

    /// <summary>Gets the trusted time; null until the node has a log entry.</summary>
    public long? TrustedAt(Instant now) =>
        Volatile.Read(ref _offset) is not Unknown and long offset ? offset + Milliseconds(now) : null;

    /// <summary>Gets the time to use: the wall clock, or the trusted time during an unconfirmed jump.</summary>
    public long Read(long wall, Instant now) =>
        TrustedAt(now) is { } trusted && wall - trusted > MaxJump ? trusted : wall;

    /// <summary>Raises the trusted time to a time that is known to have come.</summary>
    public void Trust(long time, Instant now) => Raise(time, now, slack: 0);

    /// <summary>Raises the trusted time to a group's log time, which some leader's guard has accepted.</summary>
    public void ObserveLog(long time, Instant now) => Raise(time, now, LogSlack);

    /// <summary>Moves the trusted time along with a wall clock that has not jumped. Only one thread may call it.
    /// </summary>
    /// <remarks>While the wall clock is behind, the trusted time waits for it. Going back would make the correction
    /// look like a jump.</remarks>
    public void Follow(long wall, Instant now)
    {
        long offset = Volatile.Read(ref _offset);
        long at = Milliseconds(now);
        if (offset != Unknown && Read(wall, now) == wall)
        {
            // If another thread has raised the time meanwhile, the next call catches up.
            Interlocked.CompareExchange(ref _offset, Math.Max(wall, offset + (_followedAt ?? at)) - at, offset);
        }

        _followedAt = at;
    }

    private static long Milliseconds(Instant now) => now.Nanoseconds / 1_000_000;

    private void Raise(long time, Instant now, long slack)
    {
        long wanted = time - Milliseconds(now);
        while (!IsDisabled && time >= MinTime
            && Volatile.Read(ref _offset) is var offset && wanted - slack > offset)
        {
            Interlocked.CompareExchange(ref _offset, wanted, offset);
        }
    }
}
