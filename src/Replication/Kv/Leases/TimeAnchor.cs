using Replication.Groups.Clocks;
using Replication.StateMachines;

namespace Replication.Kv.Leases;

/// <summary>Ties the lease clock to the voters' wall clocks, so that a later tick can tell how long the store was down.
/// A store has one while keys have their own time to live. All times are in Unix milliseconds.</summary>
/// <remarks>Within a term, log time advances at least half as fast as the leader's monotonic clock. So one agreed
/// reading bounds when each later entry of that term was written, whatever the leader's wall clock does.</remarks>
/// <param name="Term">The term of the reading; 0 if it comes from a backup.</param>
/// <param name="Latest">See <see cref="AgreedTime.Latest"/>.</param>
/// <param name="ReadAt">The log time of the reading.</param>
/// <param name="TickedAt">The log time of the last tick.</param>
/// <param name="WrittenAt">The log time of that tick, or of a later entry that started a key's time to live.</param>
internal sealed record TimeAnchor(long Term, long Latest, long ReadAt, long TickedAt, long WrittenAt)
{
    private const double MaxDrift = 0.25;
    private const long AgreedFlag = 1;
    private const long SparesRenewedFlag = 2;

    /// <summary>Gets whether the voters were asked. Otherwise <see cref="Latest"/> is only the leader's clock.
    /// </summary>
    public bool IsAgreed { get; init; }

    /// <summary>Gets whether keep-alives may have been lost, so that only keys without any count the downtime.
    /// </summary>
    public bool SparesRenewed { get; init; }

    /// <summary>Gets the lease clock after the last downtime. Requests wait for the keys that were due by then.
    /// </summary>
    public long DueAt { get; init; }

    /// <summary>Gets what a backup carries: an agreed time after which nothing in it was written or counted.</summary>
    public long? BackupTime => IsAgreed ? LatestAt(WrittenAt, MaxDrift) : null;

    /// <summary>Reverses <see cref="BackupTime"/>.</summary>
    public static TimeAnchor? OfBackup(long? time) => time > 0 ? new(0, time.Value, 0, 0, 0) { IsAgreed = true } : null;

    /// <summary>Notes an entry that has started a key's time to live.</summary>
    public static TimeAnchor AfterWrite(TimeAnchor? before, in ApplyContext entry)
    {
        (long term, long time) = (entry.Id.Term.Value, entry.Timestamp.UnixMilliseconds);
        return before?.Term == term
            ? before with { WrittenAt = time }
            : new(term, time, time, time, time) { DueAt = before?.DueAt ?? 0 };
    }

    public static TimeAnchor? FromNumbers(long[] numbers) =>
        numbers is [long term, long latest, long readAt, long tickedAt, long writtenAt, long dueAt, long flags]
            ? new(term, latest, readAt, tickedAt, writtenAt)
            {
                DueAt = dueAt,
                IsAgreed = (flags & AgreedFlag) != 0,
                SparesRenewed = (flags & SparesRenewedFlag) != 0,
            }
            : null;

    public long[] ToNumbers() =>
    [
        Term, Latest, ReadAt, TickedAt, WrittenAt, DueAt,
        (IsAgreed ? AgreedFlag : 0) | (SparesRenewed ? SparesRenewedFlag : 0),
    ];

    /// <summary>Gets the latest time at which an entry of this term with a log time was written.</summary>
    public long LatestAt(long logTime, double drift) =>
        Latest + (long)Math.Ceiling(2 * Math.Max(0, logTime - ReadAt) / (1 - drift));
}
