using Replication.Codecs;

namespace Replication.Log.Machine;

/// <summary>Keeps time that no leader saw pass out of the age of records, because a clock jump looks like a shutdown.
/// Immutable. Times are log times in Unix milliseconds.</summary>
/// <param name="CheckedAt">The time of the last retention entry.</param>
/// <param name="Gaps">The latest periods that do not count, oldest first.</param>
internal sealed record RetentionClock(long CheckedAt, (long From, long To)[] Gaps)
{
    /// <summary>The longest step between two retention entries that a leader lets count.</summary>
    public const long MaxStep = TimeSpan.MillisecondsPerHour;

    private const long CheckInterval = 10 * TimeSpan.MillisecondsPerMinute;

    // Older gaps count again, so that a log which runs only now and then is still trimmed.
    private const int MaxGaps = 4;

    /// <summary>Gets a clock under which all records age from the next retention entry.</summary>
    public static RetentionClock Unset { get; } = new(0, []);

    public bool IsSet => CheckedAt > 0;

    public long NextCheckAt => CheckedAt + CheckInterval;

    public static RetentionClock Read(ref StrictReader reader)
    {
        long checkedAt = ReadTime(ref reader);
        var gaps = new (long From, long To)[reader.ReadInRange(0, MaxGaps)];
        for (int i = 0; i < gaps.Length; i++)
        {
            gaps[i] = (ReadTime(ref reader), ReadTime(ref reader));
        }

        return new(checkedAt, gaps);
    }

    public void Write(ref StrictWriter writer)
    {
        writer.Write(CheckedAt);
        writer.Write(Gaps.Length);
        foreach ((long from, long to) in Gaps)
        {
            writer.Write(from);
            writer.Write(to);
        }
    }

    /// <summary>Moves to the time of a retention entry. With a limit of 0, every step counts.</summary>
    public RetentionClock Advance(long now, long maxStep) => !IsSet || (maxStep > 0 && now - CheckedAt > maxStep)
        ? new(now, [.. Gaps.TakeLast(MaxGaps - 1), (CheckedAt, now)])
        : new(now, Gaps);

    /// <summary>Gets the time from which a record ages. It is never earlier for a later record.</summary>
    public long AgesFrom(long appendedAt) => Gaps.Aggregate(
        appendedAt, static (time, gap) => time < gap.To ? Math.Min(time + gap.To - gap.From, gap.To) : time);

    private static long ReadTime(ref StrictReader reader) => reader.ReadInRange(0, LogStart.MaxUnixMilliseconds);
}
