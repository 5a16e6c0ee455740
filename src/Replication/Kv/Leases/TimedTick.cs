using Replication.Groups.Clocks;
using Replication.Kv.History;
using Replication.StateMachines;
using Replication.Transport;

namespace Replication.Kv.Leases;

/// <summary>A tick of the lease clock with the voters' time. It counts the downtime since the last one toward the
/// keys' own times to live, by advancing the lease clock and postponing the other leases by as much.</summary>
/// <param name="From">The reading of the lease clock from which to advance it.</param>
/// <param name="Elapsed">The milliseconds in which clients could renew.</param>
/// <param name="NextStep">The limit of the next step.</param>
/// <param name="Time">The voters' time.</param>
/// <param name="MaxDelay">The log time after which that reading is too old.</param>
/// <param name="DriftPpm">How far the rate of a clock may be off, in parts per million.</param>
/// <param name="IsAlone">Whether the leader is the only voter, so that log time is agreed time too.</param>
internal readonly record struct TimedTick(
    long From, long Elapsed, long NextStep, AgreedTime Time, long MaxDelay, long DriftPpm, bool IsAlone)
{
    /// <summary>The least downtime that counts while the leader stays. A slow commit is no outage.</summary>
    public const int MinDowntimeInTerm = 5000;

    private const int MinDowntime = 1000;

    // Clocks that differ by no more than this are all correct.
    private const int SkewMilliseconds = 250;

    // Counting reads every lease, so an outage must be much longer than that takes.
    private const int LeasesPerMillisecond = 100;
    private const long MaxTime = ClockReport.MaxUnixMilliseconds;

    public static TimedTick? FromNumbers(long[]? numbers) => numbers is
    [
        long from, > 0 and long elapsed, > 0 and <= LeaseTable.TickMilliseconds and long next,
        >= 0 and <= MaxTime and long earliest, >= 0 and <= MaxTime and long latest, >= 0 and long logTime,
        long maxDelay, >= 0 and < 1_000_000 and long drift, (0 or 1) and long isAlone,
    ]
        ? new(from, elapsed, next, new(earliest, latest, logTime), maxDelay, drift, isAlone == 1)
        : null;

    public long[] ToNumbers() =>
        [From, Elapsed, NextStep, Time.Earliest, Time.Latest, Time.LogTime, MaxDelay, DriftPpm, IsAlone ? 1 : 0];

    public void Apply(in ApplyContext context, StoreHead head, LeaseTable leases)
    {
        // A tick that sat out an outage would replace the anchor without counting that outage.
        (long term, long now) = (context.Id.Term.Value, context.Timestamp.UnixMilliseconds);
        if (From != head.LeaseClock || now - Time.LogTime > MaxDelay)
        {
            return;
        }

        long running = Math.Min(Elapsed, head.LeaseStep);
        long dueAt = head.Anchor?.DueAt ?? 0;
        head.LeaseClock += running;
        if (head.Anchor is { } anchor && (anchor.IsAgreed || (IsAlone && anchor.Term != term)))
        {
            long downtime = Math.Min(Passed(anchor, head.LeaseStep) - running, 2 * LeaseRow.MaxTtl);
            long least = (anchor.Term == term ? MinDowntimeInTerm : MinDowntime) + (head.Leases / LeasesPerMillisecond);
            if (downtime >= least && leases.TryCountDowntime(downtime, anchor.SparesRenewed, context.Id.Index))
            {
                dueAt = head.LeaseClock;
            }
        }

        head.LeaseStep = NextStep;
        head.Anchor = new(term, Time.Latest, Time.LogTime, now, now) { IsAgreed = true, DueAt = dueAt };
    }

    // A lease that was written since the last tick has one step to spare.
    private long Passed(TimeAnchor anchor, long step) =>
        Math.Min(Since(anchor, anchor.TickedAt), step + Since(anchor, anchor.WrittenAt));

    private long Since(TimeAnchor anchor, long logTime)
    {
        double drift = DriftPpm / 1e6;
        return (long)(Math.Max(0, Time.Earliest - anchor.LatestAt(logTime, drift) - SkewMilliseconds) / (1 + drift));
    }
}
