using Replication.Backup.Pruning;

namespace Replication.Backup.Scheduling;

/// <summary>Decides from the last good backup whether the next is due, and of which kind. Pure.</summary>
internal sealed record BackupTimetable(TimeSpan Interval, TimeSpan FullInterval, TimeSpan Offset)
{
    /// <summary>The most backups in a chain. It allows hourly increments on a weekly full backup.</summary>
    public const int MaxChainLength = 200;

    private static readonly TimeSpan MaxSkew = TimeSpan.FromMinutes(5);

    public TimeSpan AgeLimit => Clamp(2 * Interval, TimeSpan.FromMinutes(5), TimeSpan.MaxValue);

    /// <summary>Gets how long stores hold their history. Nobody releases the hold of a killed backup, so it is short.
    /// </summary>
    public TimeSpan Hold => Clamp(3 * Interval, TimeSpan.FromHours(1), TimeSpan.FromDays(30));

    /// <summary>Gets how often a node looks at the location.</summary>
    public TimeSpan PollInterval => Clamp(Interval / 4, TimeSpan.Zero, TimeSpan.FromMinutes(1));

    /// <summary>Gets the age of a backup; null if it is dated in the future, so that one of the clocks was wrong.
    /// </summary>
    public static TimeSpan? AgeOf(DateTimeOffset backup, DateTimeOffset now) =>
        backup - now > MaxSkew ? null : Clamp(now - backup, TimeSpan.Zero, TimeSpan.MaxValue);

    /// <summary>Tells whether the current interval still needs its backup. Missed intervals are not made up.</summary>
    public bool IsDue(DateTimeOffset? last, DateTimeOffset now) => last is not { } time || IsOver(Interval, time, now);

    public bool MayContinue(BackupEntry last, DateTimeOffset now) => FullInterval > TimeSpan.Zero
        && last.Chain.Count() < MaxChainLength && !IsOver(FullInterval, last.Chain.Last().Manifest!.CreatedAt, now);

    public TimeSpan RetryDelay(int failures) => Clamp(
        PollInterval * Math.Pow(2, Math.Min(failures - 1, 6)), TimeSpan.Zero,
        Clamp(Interval / 2, TimeSpan.FromSeconds(2), TimeSpan.FromHours(1)));

    public TimeSpan UntilNextInterval(DateTimeOffset now) =>
        new(Interval.Ticks - ((now.UtcTicks - Offset.Ticks) % Interval.Ticks));

    private static TimeSpan Clamp(TimeSpan value, TimeSpan min, TimeSpan max) =>
        new(Math.Clamp(value.Ticks, min.Ticks, max.Ticks));

    // Tick 0 is a Monday, at midnight.
    private bool IsOver(TimeSpan period, DateTimeOffset then, DateTimeOffset now) => AgeOf(then, now) is null
        || (now.UtcTicks - Offset.Ticks) / period.Ticks > (then.UtcTicks - Offset.Ticks) / period.Ticks;
}
