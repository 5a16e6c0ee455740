using System.Text.Json;
using System.Text.Json.Serialization;

namespace Replication.Patterns.Scheduling;

/// <summary>What a store records of a scheduled job, and the rules by which that changes. Part of the format. Pure.
/// </summary>
/// <param name="Version">The format.</param>
/// <param name="Cron">The expression from which <paramref name="Next"/> came.</param>
/// <param name="TimeZone">Its time zone.</param>
/// <param name="Planned">The time up to which occurrences have begun or were left out.</param>
/// <param name="Next">The first occurrence that has not begun.</param>
/// <param name="Last">The last occurrence that has begun.</param>
internal sealed record ScheduleState(
    int Version, string Cron, string TimeZone, DateTimeOffset Planned, DateTimeOffset Next, ScheduledRun? Last = null)
{
    /// <summary>The start of the keys. Under <c>_seeded/</c>, they do not keep a store from becoming a standby, and an
    /// undo does not turn them back.</summary>
    public const string Prefix = LibraryKeys.Seeded + "/!jobs/";

    private const int CurrentVersion = 1;

    private static readonly RetrySchedule Retries = new(TimeSpan.FromSeconds(5), TimeSpan.FromHours(1));

    // A plan from further in the future was made with a wrong clock, and could suspend the job for years.
    private static readonly TimeSpan MaxSkew = TimeSpan.FromDays(1);

    /// <summary>Gets when the job must run next. An interrupted run is due at once.</summary>
    [JsonIgnore]
    public DateTimeOffset Due => Last switch
    {
        { Ended: null } => DateTimeOffset.MinValue,
        { Retry: { } retry } when retry < Next => retry,
        _ => Next,
    };

    /// <returns>Null if the value is not a state that this release knows.</returns>
    public static ScheduleState? TryRead(ReadOnlySpan<byte> json)
    {
        try
        {
            return JsonSerializer.Deserialize(json, ScheduleJson.Default.ScheduleState) is
            { Version: CurrentVersion } state ? state : null;
        }
        catch (JsonException)
        {
            return null;
        }
    }

    /// <summary>Fits the stored state to the schedule of the instance that has the job's lock.</summary>
    /// <param name="stored">The state; null for a new job.</param>
    /// <param name="schedule">The instance's schedule.</param>
    /// <param name="since">When the instance started. A new schedule has no occurrences before that.</param>
    /// <param name="now">The time.</param>
    public static ScheduleState Plan(
        ScheduleState? stored, CronSchedule schedule, DateTimeOffset since, DateTimeOffset now)
    {
        if (stored is null || stored.Planned - now > MaxSkew)
        {
            return From(stored is null && since < now ? since : now, last: null);
        }

        // An update of the zone's rules can also move an occurrence.
        bool isSame = (stored.Cron, stored.TimeZone) == (schedule.Cron, schedule.TimeZone);
        if (stored.Next <= now || (isSame && schedule.Includes(stored.Next)))
        {
            return stored with { Cron = schedule.Cron, TimeZone = schedule.TimeZone };
        }

        DateTimeOffset start = since < now ? since : now;
        return From(start > stored.Planned ? start : stored.Planned, stored.Last);

        ScheduleState From(DateTimeOffset time, ScheduledRun? last) =>
            new(CurrentVersion, schedule.Cron, schedule.TimeZone, time, schedule.After(time), last);
    }

    /// <summary>Begins the run that is due. A later occurrence replaces a failed one, but not an interrupted one.
    /// </summary>
    public ScheduleState Begin(CronSchedule schedule, DateTimeOffset now) => Last is { Ended: null } || now < Next
        ? this with { Last = new(Last!.Scheduled, now, Last.Failures) }
        : this with { Planned = now, Next = schedule.After(now), Last = new(schedule.Latest(Next, now), now) };

    public ScheduleState Succeed(DateTimeOffset now) => this with { Last = Last! with { Ended = now, Failures = 0 } };

    public ScheduleState Fail(DateTimeOffset now) => this with
    {
        Last = Last! with { Ended = now, Failures = Last.Failures + 1, Retry = now + Retries.LimitOf(Last.Failures) },
    };

    public byte[] ToBytes() => JsonSerializer.SerializeToUtf8Bytes(this, ScheduleJson.Default.ScheduleState);
}

/// <summary>The last attempt at one occurrence.</summary>
/// <param name="Scheduled">The occurrence.</param>
/// <param name="Started">When the attempt began.</param>
/// <param name="Failures">How many attempts have thrown; 0 once one has succeeded.</param>
/// <param name="Ended">When it ended; null if it is running or was interrupted.</param>
/// <param name="Retry">When the next attempt is due; null unless this one threw.</param>
internal sealed record ScheduledRun(
    DateTimeOffset Scheduled, DateTimeOffset Started, int Failures = 0, DateTimeOffset? Ended = null,
    DateTimeOffset? Retry = null);

[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase, RespectNullableAnnotations = true,
    RespectRequiredConstructorParameters = true, DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull)]
[JsonSerializable(typeof(ScheduleState))]
internal sealed partial class ScheduleJson : JsonSerializerContext;
