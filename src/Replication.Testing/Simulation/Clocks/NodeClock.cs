using Replication.Raft.Primitives;
using Replication.Testing.Simulation.Randomness;

namespace Replication.Testing.Simulation.Clocks;

/// <summary>The clocks of one node: a monotonic one whose rate is off by a bounded part, and a wall clock that drifts
/// and jumps.</summary>
/// <remarks>Raft needs nothing of the wall clock; it stamps log time and measures downtime. The rate error of the
/// monotonic one is bounded by <see cref="DriftMax"/>, five times what quartz does, unless the run asks for more:
/// leases rely on it.</remarks>
internal sealed class NodeClock
{
    /// <summary>The wall clock at the start of every run: 2023-11-14, in milliseconds since 1970.</summary>
    public const long UtcOriginMilliseconds = 1_700_000_000_000;

    /// <summary>By how much the rate of a monotonic clock is off at most, as a part of one.</summary>
    public const double DriftMax = 0.0005;

    private const long NanosecondsPerMillisecond = 1_000_000;

    // A smaller jump leaves a clock as right as the others.
    private const long MinJumpMilliseconds = 100;
    private double _rate = 1;
    private long _trueOrigin;
    private long _localOrigin;
    private long _wallOffsetMilliseconds;

    /// <summary>Gets whether the wall clock was ever set to a wrong time.</summary>
    public bool HasJumped { get; private set; }

    /// <summary>Draws how wrong the clocks are when a run begins.</summary>
    /// <param name="random">The node's numbers for its clocks.</param>
    /// <param name="partsPerMillion">How much faster or slower than true time they run at most.</param>
    public void Draw(RandomStream random, long partsPerMillion)
    {
        SetRate(0, random.Between(-partsPerMillion, partsPerMillion));
        Jump(random.Between(-20, 20));
    }

    /// <summary>Starts anew at zero, as a process sees it.</summary>
    /// <param name="now">True time in nanoseconds.</param>
    public void Restart(long now)
    {
        _trueOrigin = now;
        _localOrigin = 0;
    }

    /// <summary>Changes how fast the monotonic clock runs, from now on.</summary>
    /// <param name="now">True time in nanoseconds.</param>
    /// <param name="partsPerMillion">How much faster than true time.</param>
    public void SetRate(long now, long partsPerMillion)
    {
        long before = Utc(now);
        _localOrigin = Local(now);
        _trueOrigin = now;
        _rate = 1 + (partsPerMillion * 1e-6);
        HasJumped |= Math.Abs(Utc(now) - before) > MinJumpMilliseconds;
    }

    /// <summary>Moves the wall clock.</summary>
    public void Jump(long milliseconds)
    {
        _wallOffsetMilliseconds += milliseconds;
        HasJumped |= Math.Abs(_wallOffsetMilliseconds) > MinJumpMilliseconds;
    }

    /// <summary>Gets the monotonic clock.</summary>
    /// <param name="now">True time in nanoseconds.</param>
    public Instant Now(long now) => new(Local(now));

    /// <summary>Gets the wall clock in milliseconds since 1970.</summary>
    /// <param name="now">True time in nanoseconds.</param>
    public long Utc(long now) =>
        UtcOriginMilliseconds + (long)(now * _rate / NanosecondsPerMillisecond) + _wallOffsetMilliseconds;

    /// <summary>Gets the first true moment at which the monotonic clock has reached a moment of its own.</summary>
    /// <param name="local">That moment.</param>
    /// <returns>True time in nanoseconds; long.MaxValue for never.</returns>
    public long TrueTime(Instant local)
    {
        if (local == Instant.Never)
        {
            return long.MaxValue;
        }

        long time = _trueOrigin + (long)Math.Ceiling((local.Nanoseconds - _localOrigin) / _rate);
        while (Local(time) < local.Nanoseconds)
        {
            time++;
        }

        return time;
    }

    private long Local(long now) => _localOrigin + (long)((now - _trueOrigin) * _rate);
}
