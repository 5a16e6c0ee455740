using System.Diagnostics;
using System.Diagnostics.Metrics;
using Microsoft.Extensions.Time.Testing;
using Replication.Grpc.Tests.Stores;
using Replication.Hosting;
using Replication.Log.Consuming;
using static Replication.Grpc.Tests.Streams.StreamCalls;

namespace Replication.Grpc.Tests.Streams;

[Trait("Size", "Large")]
public sealed class ConsumerTests : SingleNodeTest
{
    private static readonly TimeSpan Minute = TimeSpan.FromMinutes(1);

    [Theory(Timeout = Limit)]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_waiting_instance_takes_over_at_the_interrupted_record(bool isRemote)
    {
        IReplicatedLog log = await FilledAsync(isRemote);
        await using RunningConsumer first = new(
            log, options => (options.MaxRetries, options.DeadLetterLog) = (0, Host.ReplicatedLog("dead")), HangAtB);
        await first.ExpectAsync("a b");
        await Wait.UntilAsync(async () => (await log.GetInfoAsync()).Consumers[0].Lag == 2);
        TaskCompletionSource asked = Signal();
        await using RunningConsumer second = new(new InterceptedLog(log) { OnClaim = _ => asked.TrySetResult() });
        await asked.Task;
        Assert.Empty(second.Seen);

        await first.StopAsync();

        await second.ExpectAsync("b c");
        Assert.Empty(await Host.ReplicatedLog("dead").TextAsync());
    }

    [Fact(Timeout = Limit)]
    public async Task A_slow_handler_is_renewed_until_a_reset_cancels_it()
    {
        FakeTimeProvider time = new();
        IReplicatedLog real = await FilledAsync();
        int commits = 0;
        InterceptedLog log = new(real) { OnCommit = async send => await send() && ++commits > 0 };
        await using RunningConsumer consumer = new(log, options => options.TimeProvider = time, HangAtB);
        await consumer.ExpectAsync("a b");

        // Together these exceed the claim's hour.
        for (int round = 0; round < 5; round++)
        {
            int before = commits;
            await AdvanceAsync(time, 16 * Minute, () => commits > before);
        }

        Assert.Equal("a b", consumer.Seen);
        await real.ResetConsumerAsync("c", LogStart.Beginning);
        await AdvanceAsync(time, 16 * Minute, () => consumer.Seen == "a b a b");
    }

    [Fact(Timeout = Limit)]
    public async Task An_instance_that_cannot_renew_cancels_its_handler_and_claims_again()
    {
        FakeTimeProvider time = new();
        InterceptedLog log = new(await FilledAsync())
        {
            OnCommit = _ => throw new WriteFailedException(WriteOutcome.Indeterminate, RejectReason.None),
        };
        await using RunningConsumer consumer = new(log, options => options.TimeProvider = time, HangAtB);
        await consumer.ExpectAsync("a b");

        time.Advance(60 * Minute);
        log.OnCommit = send => send();

        await AdvanceAsync(time, TimeSpan.Zero, () => consumer.Seen == "a b b");
    }

    [Fact(Timeout = Limit)]
    public async Task A_trim_behind_a_delayed_commit_is_no_gap()
    {
        IReplicatedLog log = await FilledAsync();
        LogCursor second = await log.SeekAsync(LogStart.At(3));
        InterceptedLog delayed = new(log)
        {
            AfterClaim = async claim =>
            {
                await log.CommitConsumerAsync(claim, second);
                await log.TrimAsync(3);
            },
        };
        using CancellationTokenSource stop = new();
        List<long> seen = [];

        await delayed.CreateConsumer("c").RunAsync(
            async (record, _) =>
            {
                seen.Add(record.Position);
                await stop.CancelAsync();
            },
            stop.Token);

        Assert.Equal([3], seen);
    }

    [Fact]
    public async Task A_missing_dead_letter_log_is_reported_before_any_record_fails()
    {
        LogConsumer consumer =
            LogOf(true).CreateConsumer("c", new() { StopAtEnd = true, DeadLetterLog = Client.ReplicatedLog("typo") });

        var error = await Assert.ThrowsAsync<GroupNotFoundException>(() => consumer.RunAsync((_, _) => default));

        Assert.Contains("'typo'", error.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void A_claim_counts_from_when_its_commit_was_sent()
    {
        ConsumerState state = new(new("c", 1, 1, default), 10 * Minute, TimeSpan.Zero);
        state.BeginCommit(4 * Minute);
        Assert.False(state.MayDeliver(1, 10 * Minute));

        state.OnCommitted(isAccepted: true);
        Assert.True(state.MayDeliver(1, 13 * Minute));
        Assert.False(state.MayDeliver(2, 13 * Minute));
        Assert.False(state.MayDeliver(1, 14 * Minute));

        state.OnCommitted(isAccepted: false);
        Assert.False(state.MayDeliver(1, 13 * Minute));
    }

    [Fact(Timeout = Limit)]
    public async Task A_failing_record_is_skipped_only_once_a_dead_letter_log_has_it()
    {
        IReplicatedLog log = await FilledAsync();
        await using RunningConsumer without = Start(null);
        var error = await Assert.ThrowsAsync<ReplicationException>(() => without.Run);
        Assert.IsType<TaskCanceledException>(error.InnerException);

        // The check at the start passes, so only the append fails.
        await using RunningConsumer broken = Start(new InterceptedLog(Client.ReplicatedLog("missing")) { InfoFrom = log });
        await Assert.ThrowsAsync<GroupNotFoundException>(() => broken.Run);
        await using RunningConsumer working = Start(Client.ReplicatedLog("dead"));
        await working.Run;

        Assert.Equal(("a b b b", "b b b", "b b b c"), (without.Seen, broken.Seen, working.Seen));
        LogRecord dead = await Host.ReplicatedLog("dead").ReadAsync(1).SingleAsync();
        Assert.Equal(("b", 2), (dead.ReadString(), LogCursor.Parse(dead.Headers["dead-letter-cursor"]).Position));
        Assert.True((await log.GetInfoAsync()).Consumers is [{ Lag: 0, ActiveInstance: null }]);

        // An HTTP timeout in a handler throws this, and it must not pass for a stop.
        RunningConsumer Start(IReplicatedLog? deadLetters) => new(
            log, options => (options.MaxRetries, options.StopAtEnd, options.DeadLetterLog) = (2, true, deadLetters),
            (record, _) => record.Position == 2 ? throw new TaskCanceledException() : Task.CompletedTask);
    }

    [Fact(Timeout = Limit)]
    public async Task A_record_at_every_limit_can_be_traced_and_dead_lettered()
    {
        Dictionary<string, string> headers = new() { ["h"] = new('x', LogLimits.MaxHeaderBytes - 1) };
        using Activity request = new Activity("request").Start();
        await using LogProducer producer = LogOf(true).CreateProducer();
        (await producer.AppendAsync(new LogMessage(new byte[1 << 20], headers))).EnsureCommitted();
        ReplicatedLog dead = Host.ReplicatedLog("dead");

        await LogOf(true).CreateConsumer("c", Quick(each => (each.StopAtEnd, each.DeadLetterLog) = (true, dead)))
            .RunAsync((_, _) => throw new FormatException());

        Assert.Equal(headers.Single(), Assert.Single((await dead.ReadAsync(1).SingleAsync()).Headers));
    }

    [Fact(Timeout = Limit)]
    public async Task A_handler_runs_in_the_trace_of_its_record()
    {
        await using LogProducer producer = LogOf(true).CreateProducer();
        using Activity request = new Activity("request") { TraceStateString = "shop=1" }.Start();
        await producer.SendAsync("a");
        request.Stop();
        await producer.SendAsync("b");
        List<(string?, string?)> parents = [];

        await LogOf(true).CreateConsumer("c", Quick(options => options.StopAtEnd = true)).RunAsync((_, _) =>
        {
            parents.Add((Activity.Current?.ParentId, Activity.Current?.TraceStateString));
            return default;
        });

        Assert.Equal([(request.Id, "shop=1"), (null, null)], parents);
    }

    [Fact(Timeout = Limit)]
    public async Task A_consumer_behind_a_trim_fails_instead_of_skipping()
    {
        IReplicatedLog log = LogOf(true);
        LogConsumer consumer = log.CreateConsumer("c", Quick(options => options.StopAtEnd = true));
        await consumer.RunAsync((_, _) => default);
        await FilledAsync();
        await log.TrimAsync(3);

        await Assert.ThrowsAsync<LogTrimmedException>(() => consumer.RunAsync((_, _) => default));
        Assert.Throws<ArgumentException>(() => log.CreateConsumer("c", new() { DeadLetterLog = log }));
    }

    [Fact(Timeout = Limit)]
    public async Task A_trim_does_not_fail_an_instance_whose_claim_has_ended()
    {
        IReplicatedLog log = LogOf(false);
        await LogOf(true).AppendStringAsync("first");
        await using RunningConsumer consumer = new(
            log, options => options.CommitInterval = TimeSpan.FromMilliseconds(200), async (record, token) =>
            {
                if (record.Position == 1)
                {
                    await FilledAsync();
                    await log.ResetConsumerAsync("c", LogStart.At(4), token);
                    await log.TrimAsync(4, default, token);
                }
            });

        await consumer.ExpectAsync("first c");
    }

    [Theory(Timeout = Limit)]
    [InlineData(true, 3, "c")]
    [InlineData(false, 4, "")]
    public async Task Trimmed_records_are_skipped_on_request_and_counted(bool isRemote, int first, string seen)
    {
        IReplicatedLog log = await FilledAsync(isRemote);
        await log.ClaimConsumerAsync("c", "only", Minute);
        await log.TrimAsync(first);
        long skipped = 0;
        using MeterListener listener = new();
        listener.InstrumentPublished = (instrument, _) =>
        {
            if (instrument.Name == MetricNames.ConsumerSkipped)
            {
                listener.EnableMeasurementEvents(instrument);
            }
        };
        listener.SetMeasurementEventCallback<long>((_, count, _, _) => skipped += count);
        listener.Start();

        await using RunningConsumer consumer =
            new(log, options => (options.Instance, options.SkipTrimmed, options.StopAtEnd) = ("only", true, !isRemote));

        await Wait.UntilAsync(async () => (await log.GetInfoAsync()).Consumers[0].Lag == 0);
        Assert.Equal((seen, first - 1L), (consumer.Seen, skipped));
    }

    [Fact(Timeout = Limit)]
    public async Task A_handler_finishes_its_record_within_the_grace_period()
    {
        IReplicatedLog log = await FilledAsync();
        using CancellationTokenSource stop = new();

        await log.CreateConsumer("c", Quick(options => options.ShutdownGracePeriod = 60 * Minute)).RunAsync(
            async (_, token) =>
            {
                await stop.CancelAsync();
                await Task.Delay(20, token);
            },
            stop.Token);

        Assert.True((await log.GetInfoAsync()).Consumers is [{ Lag: 2, ActiveInstance: null }]);
    }

    [Fact(Timeout = Limit)]
    public async Task A_hung_handler_is_logged_while_it_runs_and_at_a_stop()
    {
        FakeTimeProvider time = new();
        using RecordingLog events = new();
        TaskCompletionSource release = Signal();
        RunningConsumer consumer = new(
            await FilledAsync(),
            each => (each.TimeProvider, each.Logger, each.ShutdownGracePeriod) = (time, events, each.CommitInterval),
            (_, _) => release.Task);
        await consumer.ExpectAsync("a");

        time.Advance(61 * Minute);
        await events.LineAsync(3748, "record 1 ");
        Task stopped = consumer.DisposeAsync().AsTask();
        await events.LineAsync(3749, "record 1 ");

        Assert.False(stopped.IsCompleted);
        release.SetResult();
        await stopped;
    }

    [Theory(Timeout = Limit)]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_failed_partition_does_not_interrupt_another(bool stopAtEnd)
    {
        (IReplicatedLog trimmed, IReplicatedLog healthy) = (await FilledAsync(), Client.ReplicatedLog("dead"));
        await trimmed.ClaimConsumerAsync("c", "only", Minute);
        await trimmed.TrimAsync(3);
        await healthy.AppendStringAsync("x");
        using RecordingLog events = new();
        using CancellationTokenSource stop = new();
        LogConsumerOptions options = Quick(each =>
            (each.Instance, each.Logger, each.MaxRetryDelay, each.StopAtEnd) = ("only", events, default, stopAtEnd));
        PartitionedLog log = new("p", [trimmed, healthy]);

        Task run = log.CreateConsumer("c", options).RunAsync((_, _, token) => new(Task.Delay(300, token)), stop.Token);
        if (stopAtEnd)
        {
            await Assert.ThrowsAsync<LogTrimmedException>(() => run);
        }
        else
        {
            await events.CountAsync(3746, 2);
            await trimmed.ResetConsumerAsync("c", LogStart.Beginning);
            await Wait.UntilAsync(
                async () => (await log.GetInfoAsync()).All(info => info.Consumers is [{ Lag: 0 }]));
            await stop.CancelAsync();
            await run;
        }

        Assert.Equal(0, (await healthy.GetInfoAsync()).Consumers[0].Lag);
        Assert.Single(events.Lines(3740), line => line.Contains("'dead'", StringComparison.Ordinal));
    }

    protected override void Define(ReplicaHostDefinition definition)
    {
        base.Define(definition);
        definition.ReplicatedLogs.Add("dead");
    }

    private static Task HangAtB(LogRecord record, CancellationToken token) =>
        Task.Delay(record.Position == 2 ? Timeout.Infinite : 0, token);

    // The small steps fire the timers that are set after the large one.
    private static Task AdvanceAsync(FakeTimeProvider time, TimeSpan by, Func<bool> until)
    {
        time.Advance(by);
        return UntilAsync(() =>
        {
            time.Advance(TimeSpan.FromMilliseconds(5));
            return until();
        });
    }

    private async Task<IReplicatedLog> FilledAsync(bool isRemote = true)
    {
        LogMessage[] records = [new("a"u8.ToArray()), new("b"u8.ToArray()), new("c"u8.ToArray())];
        (await LogOf(true).AppendBatchAsync(records)).EnsureCommitted();
        return LogOf(isRemote);
    }
}
