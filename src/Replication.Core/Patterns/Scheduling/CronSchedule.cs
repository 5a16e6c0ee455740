using Cronos;
using Replication.Primitives;

namespace Replication.Patterns.Scheduling;

/// <summary>A cron expression in a time zone. The times that it returns have the zone's offset. Immutable.</summary>
internal sealed class CronSchedule
{
    private readonly CronExpression _expression;
    private readonly TimeZoneInfo _zone;

    /// <exception cref="ArgumentException">The expression is invalid or never matches, or the zone is unknown.
    /// </exception>
    public CronSchedule(string cron, string timeZone)
    {
        ArgumentException.ThrowIfNullOrWhiteSpace(cron);
        ArgumentException.ThrowIfNullOrWhiteSpace(timeZone);
        (Cron, TimeZone, _expression, _zone) = (cron, timeZone, Parse(cron), FindZone(timeZone));
        if (_expression.GetNextOccurrence(DateTime.UnixEpoch) is null)
        {
            throw new ArgumentException(
                $"The cron expression '{Excerpt.Of(cron)}' matches no date. Correct its day and month. To turn a job "
                + "off, do not register it.", nameof(cron));
        }
    }

    public string Cron { get; }

    public string TimeZone { get; }

    /// <summary>Gets the first occurrence after a time.</summary>
    public DateTimeOffset After(DateTimeOffset time) =>
        _expression.GetNextOccurrence(time, _zone) ?? DateTimeOffset.MaxValue;

    /// <summary>Gets the last occurrence up to <paramref name="now"/>, or <paramref name="due"/> if none follows that.
    /// </summary>
    /// <remarks>It bisects. Around a skipped hour, Cronos's backward search gives other times than its forward one.
    /// </remarks>
    public DateTimeOffset Latest(DateTimeOffset due, DateTimeOffset now)
    {
        // No occurrence lies between end and now.
        for (DateTimeOffset end = now; end - due >= TimeSpan.FromSeconds(1);)
        {
            DateTimeOffset middle = due + ((end - due) / 2), next = After(middle);
            (due, end) = next <= now ? (next, end) : (due, middle);
        }

        return due;
    }

    public bool Includes(DateTimeOffset time) => _expression.GetNextOccurrence(time, _zone, inclusive: true) == time;

    public DateTimeOffset InZone(DateTimeOffset time) => TimeZoneInfo.ConvertTime(time, _zone);

    private static CronExpression Parse(string cron)
    {
        try
        {
            return CronExpression.Parse(cron);
        }
        catch (Exception error) when (error is CronFormatException or MissingSeedException)
        {
            throw new ArgumentException(
                $"'{Excerpt.Of(cron)}' is not a valid cron expression. Give the minute, hour, day of the month, month "
                + $"and day of the week, as in '0 2 * * *'. {Excerpt.OfMessage(error.Message)}", nameof(cron), error);
        }
    }

    private static TimeZoneInfo FindZone(string timeZone) =>
        TimeZoneInfo.TryFindSystemTimeZoneById(timeZone, out TimeZoneInfo? zone) ? zone : throw new ArgumentException(
            $"This machine does not know the time zone '{Excerpt.Of(timeZone)}'. Give an IANA name, such as "
            + "'Europe/Berlin'. On Linux, install the package tzdata, which Alpine and chiseled images lack. On "
            + "Windows, such names need InvariantGlobalization to be off.", nameof(timeZone));
}
