using Replication.Raft.Primitives;

namespace Replication.Groups.Snapshots;

/// <summary>Spreads bytes evenly over time. Turns come late: what they missed is made up for, up to
/// <see cref="Slack"/>.</summary>
internal sealed class ByteRate(long bytesPerSecondMax)
{
    public static readonly TimeSpan Slack = TimeSpan.FromMilliseconds(50);

    /// <summary>Gets when the next bytes may be taken.</summary>
    public Instant FreeAt { get; private set; }

    /// <summary>Gets or sets a lower limit that applies for a while, in bytes per second.</summary>
    public long Throttle { get; set; } = long.MaxValue;

    public void Take(int bytes, Instant now)
    {
        Instant from = FreeAt + Slack < now ? new Instant(now.Nanoseconds - (Slack.Ticks * 100)) : FreeAt;
        FreeAt = from + TimeSpan.FromSeconds((double)bytes / Math.Min(bytesPerSecondMax, Throttle));
    }
}
