using System.Threading.Channels;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Time.Testing;
using Replication.Patterns.Scheduling;

namespace Replication.AspNetCore.Tests.Scheduling;

public sealed class ScheduledJobTests : Applications
{
    private const string Key = "_seeded/!jobs/nightly";

    private static readonly DateTimeOffset First = new(2030, 1, 1, 2, 0, 0, TimeSpan.Zero);

    private readonly Channel<Run> _runs = Channel.CreateUnbounded<Run>();
    private readonly FakeTimeProvider _clock = new(First.AddHours(-2));
    private readonly LoggedEvents _log = new();
    private IKeyValueStore _store = null!;

    [UnixFact(ScheduleRuleTests.NeedsZones)]
    public async Task A_fake_clock_drives_an_isolated_node_through_a_change_of_daylight_saving_time()
    {
        _clock.SetUtcNow(new(2030, 3, 29, 12, 0, 0, TimeSpan.Zero));
        IHost app = Build("", (services, section) => Add(services, "30 2 * * *", "Europe/Berlin")
            .UseIsolatedReplicationNode(_clock).AddReplicationNode(section).AddKeyValueStore("orders"));
        await app.StartAsync();
        _store = Store(app);

        // The first advance does not wait for the job to store its time.
        foreach (string expected in (string[])["03-30 02:30 +01:00", "03-31 03:00 +02:00", "04-01 02:30 +02:00"])
        {
            _clock.Advance(TimeSpan.FromDays(1));
            Run run = await NextAsync();
            Assert.Equal(expected, $"{run.ScheduledAt:MM-dd HH:mm zzz}");
            await FinishAsync(run);
        }

        Assert.DoesNotContain(_log.Problems, problem => problem.Id is >= 4030 and < 4040);
    }

    [Fact]
    public async Task Each_occurrence_runs_once_on_its_time_while_instances_are_replaced()
    {
        await StartNodeAsync();
        Queue<IHost> workers = new([await StartWorkerAsync(), await StartWorkerAsync()]);
        for (int day = 0; day < 3; day++)
        {
            _clock.SetUtcNow(First.AddDays(day).AddMilliseconds(-1));
            workers.Enqueue(await StartWorkerAsync());
            await workers.Dequeue().StopAsync();
            Assert.Equal(0, _runs.Reader.Count);

            _clock.Advance(TimeSpan.FromMilliseconds(1));
            await ExpectAsync(First.AddDays(day));
        }

        Assert.Equal(3, _log.With(4037).Length);
        Assert.Empty(_log.Problems);
    }

    [Fact]
    public async Task An_interrupted_occurrence_is_repeated_and_one_of_a_million_missed_ones_follows()
    {
        await StartNodeAsync();
        IHost worker = await StartWorkerAsync("* * * * *");
        _clock.SetUtcNow(First);
        Run interrupted = await NextAsync();

        // It returns without an exception when it is canceled.
        await worker.StopAsync();
        _clock.SetUtcNow(First.AddYears(2).AddSeconds(30));
        await StartWorkerAsync("* * * * *");

        await ExpectAsync(interrupted.ScheduledAt);
        await ExpectAsync(First.AddYears(2));
        Assert.Equal(First.AddYears(2).AddMinutes(1), (await StateAsync())!.Due);
        Assert.Equal([4039], _log.Problems.Select(problem => problem.Id));
    }

    [Fact]
    public async Task A_run_that_loses_its_lock_is_repeated_and_cannot_record_its_end()
    {
        await StartNodeAsync();
        await StartWorkerAsync();
        await StartWorkerAsync();
        _clock.SetUtcNow(First);
        Run first = await NextAsync();

        await _store.DeleteAsync(first.Held.Key);

        Run second = await NextAsync();
        Assert.Equal(First, second.ScheduledAt);
        Assert.True(second.Held.FencingToken > first.Held.FencingToken);
        await UntilAsync(() => _log.With(4039).Length == 1);
        Assert.Null((await StateAsync())!.Last!.Ended);
    }

    [Fact]
    public async Task A_failed_run_is_retried_after_a_pause_that_survives_a_restart()
    {
        await StartNodeAsync();
        IHost worker = await StartWorkerAsync();
        _clock.SetUtcNow(First);

        // A timeout inside the job is a failure, not a stop.
        (await NextAsync()).End.SetException(new TaskCanceledException("timeout"));
        await UntilAsync(async () => await StateAsync() is { Last.Failures: 1 });
        await worker.StopAsync();
        await StartWorkerAsync();
        _clock.Advance(TimeSpan.FromSeconds(5));

        await ExpectAsync(First);
        Assert.Equal(new(First, First.AddSeconds(5), 0, First.AddSeconds(5)), (await StateAsync())!.Last);
        Assert.Equal([4038], _log.Problems.Select(problem => problem.Id));
    }

    [Fact]
    public async Task A_rolling_deploy_changes_the_schedule_when_the_lock_changes_hands()
    {
        await StartNodeAsync();
        IHost old = await StartWorkerAsync();
        await UntilAsync(async () => await StateAsync() is not null);
        await StartWorkerAsync("0 1 1 12 *");
        _clock.SetUtcNow(First);
        await ExpectAsync(First);

        await old.StopAsync();

        // The wait is longer than any timer allows.
        DateTimeOffset december = First.AddMonths(11).AddHours(-1);
        await UntilAsync(async () => (await StateAsync())!.Next == december);
        _clock.SetUtcNow(december);
        await ExpectAsync(december);
        Assert.Empty(_log.Problems);
    }

    [Fact]
    public async Task A_state_of_a_later_release_is_kept_and_reported()
    {
        await StartNodeAsync();
        await _store.PutStringAsync(Key, """{"version":2}""");
        await StartWorkerAsync();
        _clock.SetUtcNow(First);

        await UntilAsync(() => _log.With(4031).Length > 0);
        Assert.Equal("""{"version":2}""", await _store.GetStringAsync(Key));
        await _store.DeleteAsync(Key);
        await ExpectAsync(First);
    }

    [Theory]
    [InlineData("0 2 * *", "UTC", "cron", "as in '0 2 * * *'")]
    [InlineData("0 0 2 * * ?", "UTC", "cron", "as in '0 2 * * *'")]
    [InlineData("H 2 * * *", "UTC", "cron", "as in '0 2 * * *'")]
    [InlineData("0 0 30 2 *", "UTC", "cron", "matches no date")]
    [InlineData("0 2 * * *", "Europe/Atlantis", "timeZone", "tzdata")]
    [InlineData("0 2 * * *", "Europe", "timeZone", "tzdata")]
    public void A_schedule_that_cannot_work_fails_the_registration(string cron, string zone, string name, string advice)
    {
        Exception error = Assert.Throws<ArgumentException>(name, () => Add(new ServiceCollection(), cron, zone));

        Assert.Contains($"'{(name == "cron" ? cron : zone)}'", error.Message, StringComparison.Ordinal);
        Assert.Contains(advice, error.Message, StringComparison.Ordinal);
    }

    private IServiceCollection Add(IServiceCollection services, string cron, string zone = "UTC") => services
        .AddSingleton(_runs).AddSingleton<ILoggerProvider>(_log).AddScheduledJob<Job>(null, "nightly", cron, zone);

    private Task<Run> NextAsync() => _runs.Reader.ReadAsync().AsTask().WaitAsync(Patience);

    private async Task<ScheduleState?> StateAsync() =>
        await _store.GetAsync(Key) is { Found: true } read ? ScheduleState.TryRead(read.Value.Span) : null;

    private async Task ExpectAsync(DateTimeOffset occurrence)
    {
        Run run = await NextAsync();
        Assert.Equal(occurrence, run.ScheduledAt);
        await FinishAsync(run);
    }

    private async Task FinishAsync(Run run)
    {
        run.End.SetResult();
        await UntilAsync(async () =>
            (await StateAsync())!.Last is { } last && (last.Ended is not null || last.Scheduled != run.ScheduledAt));
    }

    private async Task StartNodeAsync()
    {
        IHost node = Build($"ClusterName=shop NodeId=1 Members:1={Address(1)} Transport:StopGrace=00:00:00.1");
        await node.StartAsync();
        using ReplicationClient client = Client(1);
        await client.BootstrapAsync();
        await ReadyAsync(node);
        _store = Store(node);
    }

    private async Task<IHost> StartWorkerAsync(string cron = "0 2 * * *")
    {
        IHost worker = Build($"Endpoints={Address(1)}", (services, section) => Add(services, cron)
            .AddSingleton<TimeProvider>(_clock).AddReplicationClient(section).AddKeyValueStore("orders"));
        await worker.StartAsync();
        return worker;
    }

    private sealed record Run(DateTimeOffset ScheduledAt, LockHandle Held)
    {
        public TaskCompletionSource End { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);
    }

    private sealed class Job(Channel<Run> runs) : IScheduledJob
    {
        public async Task RunAsync(DateTimeOffset scheduledAt, LockHandle held, CancellationToken cancellationToken)
        {
            Run run = new(scheduledAt, held);
            runs.Writer.TryWrite(run);
            await await Task.WhenAny(run.End.Task, Task.Delay(Timeout.Infinite, cancellationToken)
                .ContinueWith(_ => { }, TaskScheduler.Default));
        }
    }
}
