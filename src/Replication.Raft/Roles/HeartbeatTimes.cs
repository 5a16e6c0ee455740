using Replication.Raft.Primitives;

namespace Replication.Raft.Roles;

/// <summary>When a leader's next heartbeats are due: at multiples of the interval on its node's clock, so that all the
/// groups that a node leads beat at the same moments, and their heartbeats share a write to each peer.</summary>
internal static class HeartbeatTimes
{
    /// <summary>How many such moments a pause has, at least: an idle group beats early by at most one.</summary>
    private const int IdleMoments = 32;

    /// <summary>Gets the last such moment that is no later than the followers were told.</summary>
    /// <param name="now">When heartbeats were sent.</param>
    /// <param name="interval">The usual time between two.</param>
    /// <param name="pause">How much later the next may come.</param>
    public static Instant Next(Instant now, TimeSpan interval, TimeSpan pause)
    {
        long latest = (now + interval + pause).Nanoseconds;
        long intervals = Math.Max(1, pause.Ticks / interval.Ticks / IdleMoments);
        long step = intervals * interval.Ticks * TimeSpan.NanosecondsPerTick;
        return new Instant(latest - (((latest % step) + step) % step));
    }
}
