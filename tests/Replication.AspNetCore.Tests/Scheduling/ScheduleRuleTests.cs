using System.Globalization;
using System.Text;
using Replication.Patterns.Scheduling;

namespace Replication.AspNetCore.Tests.Scheduling;

public sealed class ScheduleRuleTests
{
    internal const string NeedsZones = "Without ICU, Windows does not know the IANA names of time zones.";

    private const string Golden = """
        {"version":1,"cron":"0 2 * * *","timeZone":"UTC","planned":"2030-01-01T02:00:01+00:00",
        "next":"2030-01-02T02:00:00+00:00","last":{"scheduled":"2030-01-01T02:00:00+00:00",
        "started":"2030-01-01T02:00:01+00:00","failures":1,"ended":"2030-01-01T02:01:00+00:00",
        "retry":"2030-01-01T02:01:05+00:00"}}
        """;

    private static readonly CronSchedule Nightly = new("0 2 * * *", "UTC");

    [LinuxTheory(NeedsZones)]
    [InlineData("Europe/Berlin", "30 2 * * *")]
    [InlineData("Europe/Berlin", "0 2 * * *")]
    [InlineData("Europe/Berlin", "0 3 * * *")]
    [InlineData("America/New_York", "30 1 * * *")]
    [InlineData("America/New_York", "15 2 * * *")]
    [InlineData("America/Santiago", "0 0 * * *")]
    [InlineData("America/Santiago", "30 23 * * *")]
    [InlineData("Australia/Lord_Howe", "15 2 * * *")]
    [InlineData("Australia/Lord_Howe", "45 1 * * *")]
    [InlineData("Africa/Casablanca", "5 2 * * *")]
    public void A_daily_job_runs_once_on_each_local_day_however_late_it_wakes(string zone, string cron)
    {
        CronSchedule schedule = new(cron, zone);
        foreach (int minutes in (int[])[0, 1, 30, 45, 60, 61, 90, 600])
        {
            DateTimeOffset[] runs = [.. Run(schedule, At("2025-01-01 12:00"), TimeSpan.FromMinutes(minutes))
                .Take(730).Select(schedule.InZone)];
            Assert.Equal(
                Enumerable.Range(0, 730).Select(day => runs[0].Date.AddDays(day)), runs.Select(run => run.Date));

            // Once a year, the time may not exist.
            Assert.InRange(runs.Count(run => $"{run.Minute} {run.Hour} * * *" != cron), 0, 2);
        }
    }

    [LinuxTheory(NeedsZones)]
    [InlineData("2025-03-29 12:00")]
    [InlineData("2025-10-25 12:00")]
    public void A_frequent_job_keeps_its_interval_when_the_clocks_change(string start)
    {
        DateTimeOffset[] runs = [.. Run(new("*/15 * * * *", "Europe/Berlin"), At(start), TimeSpan.Zero).Take(200)];

        Assert.All(runs.Zip(runs[1..]), pair => Assert.Equal(15, (pair.Second - pair.First).TotalMinutes));
    }

    [UnixFact(NeedsZones)]
    public void After_any_delay_the_last_missed_occurrence_runs()
    {
        string[] zones = ["UTC", "Europe/Berlin", "America/Santiago", "Australia/Lord_Howe"];
        string[] minutes = ["0", "15", "30", "45", "*/20", "0,45"];
        string[] hours = ["*", "0", "1", "2", "23", "1,2,3", "1-3", "*/2"];
        for (int seed = 0; seed < 200; seed++)
        {
            Random random = new(seed);
            CronSchedule schedule = new(
                $"{random.GetItems(minutes, 1)[0]} {random.GetItems(hours, 1)[0]} * * *", zones[seed % zones.Length]);
            DateTimeOffset now = At(seed % 8 < 4 ? "2025-03-28 00:00" : "2025-09-05 00:00");
            ScheduleState state = ScheduleState.Plan(null, schedule, now, now);
            for (int run = 0; run < 300; run++)
            {
                now = state.Next + TimeSpan.FromMinutes(random.Next(random.Next(4) == 0 ? 2000 : 100));
                DateTimeOffset expected = state.Next;
                for (DateTimeOffset next = expected; next <= now; next = schedule.After(next))
                {
                    expected = next;
                }

                DateTimeOffset following = schedule.After(expected);
                state = state.Begin(schedule, now).Succeed(now);
                Assert.True(
                    (expected, following) == (state.Last!.Scheduled, state.Next),
                    $"Seed {seed} at {now:O}: expected {expected:O}, then {following:O}, but got {state}.");
            }
        }
    }

    [Theory]
    [InlineData("0 3 * * *", "01 15:00", "01 15:00", "02 03:00")] // Today's 03:00 was before the deploy.
    [InlineData("0 16 * * *", "01 15:00", "01 15:00", "01 16:00")]
    [InlineData("0 1 * * *", "02 00:30", "02 01:30", "02 01:00")] // The old version had the lock at 01:00.
    [InlineData("0 1 * * *", "01 00:30", "01 15:00", "02 01:00")] // The old version has run since 01:00.
    [InlineData("0 1 * * *", "02 09:00", "02 09:00", "02 02:00")] // No instance ran at 02:00.
    [InlineData("0 2 * * *", "02 01:59", "02 01:59", "02 02:00")]
    public void A_changed_schedule_runs_nothing_from_before_its_deploy_and_keeps_what_is_due(
        string cron, string started, string locked, string due)
    {
        ScheduleState state = ScheduleState.Plan(RanAt(Day("01 02:00")), new(cron, "UTC"), Day(started), Day(locked));

        Assert.Equal((cron, Day(due)), (state.Cron, state.Due));
    }

    [UnixFact(NeedsZones)]
    public void A_changed_zone_or_changed_zone_rules_move_the_next_time()
    {
        (DateTimeOffset noon, ScheduleState ran) = (Day("01 12:00"), RanAt(Day("01 02:00")));

        Assert.Equal(Day("01 17:00"), ScheduleState.Plan(ran, new("0 2 * * *", "Asia/Tokyo"), noon, noon).Due);
        Assert.Equal(Day("02 02:00"), ScheduleState.Plan(ran with { Next = Day("02 01:00") }, Nightly, noon, noon).Due);
    }

    [Fact]
    public void A_slower_clock_does_not_repeat_an_occurrence_and_a_wrong_one_does_not_suspend_the_job()
    {
        DateTimeOffset behind = Day("01 01:58");

        Assert.Equal(Day("02 02:00"), ScheduleState.Plan(RanAt(Day("01 02:00")), Nightly, behind, behind).Due);
        Assert.Equal(
            Day("02 02:00"), ScheduleState.Plan(RanAt(Day("01 02:00")), new("0 2 ? * *", "UTC"), behind, behind).Due);
        Assert.Equal(Day("01 02:00"), ScheduleState.Plan(RanAt(At("2099-01-01 02:00")), Nightly, behind, behind).Due);
    }

    [Fact]
    public void A_failing_occurrence_backs_off_and_gives_way_to_the_next()
    {
        ScheduleState state = ScheduleState.Plan(null, Nightly, Day("01 00:00"), Day("01 00:00"));
        List<double> pauses = [];
        for (DateTimeOffset now = state.Due; now < Day("02 02:00"); now = state.Due)
        {
            state = state.Begin(Nightly, now).Fail(now);
            Assert.Equal(Day("01 02:00"), state.Last!.Scheduled);
            pauses.Add((state.Due - now).TotalSeconds);
        }

        Assert.Equal([5, 10, 20], pauses[..3]);
        Assert.Equal(3600, pauses.Max());
        Assert.Equal(new(Day("02 02:00"), Day("02 02:00")), state.Begin(Nightly, state.Due).Last);
    }

    [Fact]
    public void The_stored_state_keeps_its_bytes()
    {
        ScheduleState state = ScheduleState.Plan(null, Nightly, Day("01 00:00"), Day("01 00:00"))
            .Begin(Nightly, Day("01 02:00:01")).Fail(Day("01 02:01"));

        Assert.Equal(Golden.ReplaceLineEndings(""), Encoding.UTF8.GetString(state.ToBytes()));
        Assert.Equal(state, ScheduleState.TryRead(Encoding.UTF8.GetBytes(Golden)));
        Assert.Null(ScheduleState.TryRead(Encoding.UTF8.GetBytes(Golden.Replace("\"version\":1", "\"version\":2"))));
    }

    [Fact]
    public void Damaged_states_and_expressions_are_refused_or_usable()
    {
        const string Characters = "0123456789*/,-?LWH#@ \t\"{}:n\u0660";
        for (int seed = 0; seed < 3000; seed++)
        {
            Random random = new(seed);
            if (ScheduleState.TryRead(Encoding.UTF8.GetBytes(Damage(Golden))) is { } state)
            {
                Assert.Equal(state, ScheduleState.TryRead(state.ToBytes()));
            }

            string cron = Damage("*/5 1-3 15 1,6 *");
            Exception? error = Record.Exception(
                () => Assert.True(new CronSchedule(cron, "UTC").After(Day("01 00:00")) > Day("01 00:00")));
            Assert.True(error is null or ArgumentException { ParamName: "cron" }, $"'{cron}': {error}");

            string Damage(string text) => random.Next(text.Length - 2) is var at
                ? text.Remove(at, random.Next(3)).Insert(at, random.GetString(Characters, random.Next(3)))
                : text;
        }
    }

    private static DateTimeOffset At(string time) =>
        DateTimeOffset.Parse(time, CultureInfo.InvariantCulture, DateTimeStyles.AssumeUniversal);

    private static DateTimeOffset Day(string time) => At($"2030-01-{time}");

    private static ScheduleState RanAt(DateTimeOffset time) =>
        ScheduleState.Plan(null, Nightly, time.AddHours(-1), time).Begin(Nightly, time).Succeed(time);

    // Each run is by a new instance.
    private static IEnumerable<DateTimeOffset> Run(CronSchedule schedule, DateTimeOffset now, TimeSpan delay)
    {
        for (ScheduleState? state = null; ;)
        {
            state = ScheduleState.Plan(state, schedule, now, now);
            now = state.Due + delay;
            state = ScheduleState.TryRead(state.Begin(schedule, now).Succeed(now).ToBytes());
            yield return state!.Last!.Scheduled;
        }
    }
}
