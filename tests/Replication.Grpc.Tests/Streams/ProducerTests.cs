using System.Text;
using Microsoft.Extensions.Time.Testing;
using Replication.Grpc.Tests.Stores;
using Replication.Hosting;
using Replication.Log.Producing.Shell;
using static Replication.Grpc.Tests.Streams.StreamCalls;

namespace Replication.Grpc.Tests.Streams;

[Trait("Size", "Large")]
public sealed class ProducerTests : SingleNodeTest
{
    [Fact(Timeout = Limit)]
    public async Task A_producer_does_not_retry_through_a_disposed_client()
    {
        await using LogProducer producer = LogOf(isRemote: true).CreateProducer();
        (await producer.AppendAsync(new byte[1])).EnsureCommitted();

        Client.Dispose();

        LogAppendResult late = await producer.TryAppendAsync(new byte[1]);
        Assert.Equal((WriteOutcome.Rejected, RejectReason.Stopping), (late.Outcome, late.Reason));
        var stop = await Assert.ThrowsAsync<WriteFailedException>(() => EnqueueAsync(producer, "a"));
        Assert.Contains("The producer has stopped", stop.Message, StringComparison.Ordinal);
    }

    [Theory(Timeout = Limit)]
    [InlineData(true, 200)]
    [InlineData(true, 25_000)]
    [InlineData(false, 25_000)]
    public async Task Concurrent_appends_keep_call_order(bool isRemote, int count)
    {
        TaskCompletionSource queued = Signal();
        int batches = 0;
        InterceptedLog log = new(LogOf(isRemote))
        {
            OnBatch = async send =>
            {
                await queued.Task;
                batches++;
                return await send();
            },
        };
        LogProducer producer = log.CreateProducer();
        byte[] reused = new byte[sizeof(int)];
        List<Task<LogAppendResult>> appends = [];
        for (int i = 1; i <= count; i++)
        {
            Assert.True(BitConverter.TryWriteBytes(reused, i));
            appends.Add(producer.TryAppendAsync(reused).AsTask());
        }

        queued.SetResult();
        await producer.DisposeAsync();

        int[] stored =
            await LogOf(false).ReadAsync(1).Select(record => BitConverter.ToInt32(record.Value.Span)).ToArrayAsync();
        Assert.Equal(Enumerable.Range(1, count), stored);
        Assert.Equal(stored, (await Task.WhenAll(appends)).Select(result => (int)result.Position));
        Assert.InRange(batches, 1, 20);
        await Assert.ThrowsAsync<ObjectDisposedException>(() => producer.SendAsync("late"));
    }

    [Fact(Timeout = Limit)]
    public async Task A_lost_response_is_retried_without_a_duplicate()
    {
        int calls = 0;
        InterceptedLog log = new(LogOf(true))
        {
            OnBatch = async send => await send() is var result && ++calls > 2 ? result : NoResponse,
        };
        await using LogProducer producer = log.CreateProducer();

        Assert.Equal(1, (await producer.SendAsync("a")).Position);
        Assert.Equal("a", await log.TextAsync());
    }

    [Fact(Timeout = Limit)]
    public async Task A_batch_that_timed_out_cannot_land_after_a_later_one()
    {
        FakeTimeProvider time = new();
        Func<Task<LogAppendResult>>? delayed = null;
        InterceptedLog log = new(LogOf(true));
        log.OnBatch = send =>
        {
            (delayed, log.OnBatch) = (send, next => next());
            time.Advance(TimeSpan.FromMinutes(2));
            return Task.FromResult(NoResponse);
        };
        await using LogProducer producer = log.CreateProducer(new() { TimeProvider = time });

        Assert.Equal(WriteOutcome.Indeterminate, (await producer.SendAsync("a")).Outcome);
        Assert.Equal(1, (await producer.SendAsync("b")).Position);
        await delayed!();
        Assert.Equal("b", await log.TextAsync());
    }

    [Theory(Timeout = Limit)]
    [InlineData(true)]
    [InlineData(false)]
    public async Task An_expired_session_is_replaced_and_only_an_unresolved_batch_fails(bool isRemote)
    {
        InterceptedLog log = new(LogOf(isRemote));
        await using LogProducer producer = log.CreateProducer();
        await producer.SendAsync("a");
        await log.CloseSessionAsync(log.Session!, default);
        Assert.Equal(2, (await producer.SendAsync("b")).Position);

        log.OnBatch = async send =>
        {
            log.OnBatch = next => next();
            await send();
            await log.CloseSessionAsync(log.Session!, default);
            return NoResponse;
        };

        Assert.Equal(WriteOutcome.Indeterminate, (await producer.SendAsync("c")).Outcome);
        await producer.SendAsync("d");
        Assert.Equal("a b c d", await log.TextAsync());
    }

    [Fact(Timeout = Limit)]
    public async Task A_full_buffer_holds_callers_back_in_order()
    {
        (InterceptedLog log, _, TaskCompletionSource open) = Gated();
        await using LogProducer producer = log.CreateProducer(new() { MaxBufferedBytes = 1_000 });
        using CancellationTokenSource impatient = new();

        int[] sizes = [600, 5_000, 1];
        Task[] calls = Array.ConvertAll(sizes, size => producer.EnqueueAsync(new byte[size]).AsTask());
        Task<LogAppendResult> cancelled = producer.TryAppendAsync(new byte[2], impatient.Token).AsTask();
        await impatient.CancelAsync();
        WriteOutcome outcome = (await cancelled).Outcome;
        bool[] admitted = Array.ConvertAll(calls, call => call.IsCompleted);
        open.SetResult();
        await Task.WhenAll([.. calls, producer.FlushAsync()]);

        Assert.Equal([true, false, false], admitted);
        Assert.Equal(WriteOutcome.Indeterminate, outcome);
        Assert.Equal([.. sizes, 2], await LogOf(false).ReadAsync(1).Select(each => each.Value.Length).ToListAsync());
    }

    [Fact(Timeout = Limit)]
    public async Task Nothing_follows_an_enqueued_record_that_failed()
    {
        (InterceptedLog log, Task sending, TaskCompletionSource open) =
            Gated(new() { Outcome = WriteOutcome.Rejected, Reason = RejectReason.DiskFull });
        LogProducer producer = log.CreateProducer();
        await producer.EnqueueAsync("a"u8.ToArray());
        await sending;
        await producer.EnqueueAsync("b"u8.ToArray());
        open.SetResult();

        var failure = await Assert.ThrowsAsync<WriteFailedException>(() => producer.DisposeAsync().AsTask());
        Assert.Equal(RejectReason.DiskFull, failure.Reason);
        await Assert.ThrowsAsync<WriteFailedException>(() => producer.FlushAsync());
        Assert.Empty(await log.TextAsync());
    }

    [Fact(Timeout = Limit)]
    public async Task A_flush_fails_although_another_caller_has_seen_the_failure()
    {
        (InterceptedLog log, _, TaskCompletionSource open) =
            Gated(new() { Outcome = WriteOutcome.Rejected, Reason = RejectReason.DiskFull });
        await using LogProducer producer = log.CreateProducer();
        await EnqueueAsync(producer, "a");
        open.SetResult();
        await producer.Drained();

        await Assert.ThrowsAsync<WriteFailedException>(() => EnqueueAsync(producer, "b"));
        await Assert.ThrowsAsync<WriteFailedException>(() => EnqueueAsync(producer, "c"));
        var failure = await Assert.ThrowsAsync<WriteFailedException>(() => producer.FlushAsync());

        Assert.Matches("The producer has stopped.*OnRecordFailed", failure.Message);
        Assert.Empty(await log.TextAsync());
    }

    [Fact(Timeout = Limit)]
    public async Task A_bad_record_fails_alone()
    {
        (InterceptedLog log, Task sending, TaskCompletionSource open) = Gated();
        await using LogProducer producer = log.CreateProducer();
        _ = producer.SendAsync("a");
        await sending;
        Task[] batch = [producer.SendAsync("b"), producer.SendAsync(new('x', 20_000)), producer.SendAsync("c")];
        open.SetResult();

        await Assert.ThrowsAsync<ArgumentException>(null, () => producer.EnqueueAsync(Array.Empty<byte>()).AsTask());
        await Assert.ThrowsAsync<ArgumentException>(() => batch[1]);
        await Task.WhenAll(batch[0], batch[2]);
        Assert.Equal("a b c", await log.TextAsync());
    }

    [Theory(Timeout = Limit)]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_lost_response_after_idle_time_costs_no_record(bool hasExpired)
    {
        JumpingClock time = new();
        InterceptedLog log = new(LogOf(true));
        await using LogProducer producer = log.CreateProducer(new() { TimeProvider = time });
        await producer.SendAsync("a");
        long session = log.Session!.Id;
        if (hasExpired)
        {
            await log.CloseSessionAsync(log.Session, default);
        }

        time.Seconds += 170;
        int calls = 0;
        log.OnBatch = async send => await send() is var result && ++calls % 2 == 0 ? result : NoResponse;

        Assert.Equal(2, (await producer.SendAsync("b")).Position);
        Assert.Equal(("a b", hasExpired), (await log.TextAsync(), log.Session.Id != session));
    }

    [Theory(Timeout = Limit)]
    [InlineData(true, new[] { 20_000 })]
    [InlineData(false, new int[0])]
    public async Task A_record_above_a_limit_that_is_not_yet_known_fails_alone(bool hasCallback, int[] failedSizes)
    {
        (InterceptedLog log, Task sending, TaskCompletionSource open) = Gated();
        List<int> failed = [];
        await using LogProducer producer = log.CreateProducer(
            new() { OnRecordFailed = hasCallback ? (record, _) => failed.Add(record.Value.Length) : null });
        await EnqueueAsync(producer, "a");
        await sending;
        await EnqueueAsync(producer, "b", new('x', 20_000), "c", "d");
        open.SetResult();

        Exception error = await Assert.ThrowsAsync<ArgumentException>(() => producer.FlushAsync());
        Assert.Matches("20000 bytes", error.Message);
        await EnqueueAsync(producer, "e");

        // Without the callback, the first flush may not have been that of the record's caller.
        Assert.Equal(hasCallback, await Record.ExceptionAsync(() => producer.FlushAsync()) is null);
        Assert.Equal("a b c d e", await log.TextAsync());
        Assert.Equal(failedSizes, failed);
    }

    [Theory(Timeout = Limit)]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_record_above_the_default_or_the_reported_limit_is_refused_by_its_own_call(bool isRemote)
    {
        await UntilAsync(() => !Host.ReplicatedLog("log").WriteBasis.IsNone);
        await using LogProducer producer = LogOf(isRemote).CreateProducer();
        foreach (int bytes in (int[])[1_500_000, 10_001])
        {
            await EnqueueAsync(producer, "a");
            await Assert.ThrowsAsync<ArgumentException>(null, () => EnqueueAsync(producer, new string('x', bytes)));
            await EnqueueAsync(producer, "b");
            await producer.FlushAsync();
        }

        Assert.Equal("a b a b", await LogOf(false).TextAsync());
    }

    [Fact(Timeout = Limit)]
    public async Task The_refusal_of_a_cancelled_call_goes_to_the_flush()
    {
        (InterceptedLog log, _, TaskCompletionSource open) = Gated();
        await using LogProducer producer = log.CreateProducer();
        using CancellationTokenSource impatient = new();
        Task large = producer.EnqueueAsync(new byte[1_500_000], impatient.Token).AsTask();
        await EnqueueAsync(producer, "a");
        await impatient.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => large);
        open.SetResult();

        await Assert.ThrowsAsync<ArgumentException>(() => producer.FlushAsync());

        Assert.Equal("a", await log.TextAsync());
    }

    [Fact(Timeout = Limit)]
    public async Task A_partitioned_producer_refuses_large_values_keys_and_headers_alone()
    {
        await using var producer = new PartitionedLog("p", [LogOf(true)]).CreateProducer();
        string text = new('h', LogLimits.MaxHeaderBytes);
        (string Key, LogMessage Record, string Error)[] bad =
        [
            ("k", new(new byte[1_500_000]), "1500000 bytes"), ("k", new(new byte[3_000_000]), "3000000 bytes"),
            (text, new(new byte[1]), "key"), ("k", With("h", text[1..]), "the largest is 'h'"),
            ("k", With("h", "\ud800"), "header 'h' that is not valid"), ("k", With("h\ud800", ""), "header 'h\ufffd'"),
            ("k", With("h", null), "header 'h' whose value is null"),
        ];
        foreach ((string key, LogMessage record, string expected) in bad)
        {
            await producer.EnqueueAsync("k", "a"u8.ToArray());
            var error = await Assert.ThrowsAsync<ArgumentException>(() => producer.EnqueueAsync(key, record).AsTask());
            Assert.Contains(expected, error.Message, StringComparison.Ordinal);
        }

        await producer.FlushAsync();

        Assert.Equal("a a a a a a a", await LogOf(false).TextAsync());

        static LogMessage With(string name, string? value) =>
            new(new byte[1], new Dictionary<string, string> { [name] = value! });
    }

    [Fact(Timeout = Limit)]
    public async Task A_missing_log_is_not_taken_for_a_bad_record()
    {
        await using LogProducer producer =
            Client.ReplicatedLog("typo").CreateProducer(new() { OnRecordFailed = (_, _) => { } });
        await EnqueueAsync(producer, "a");
        await producer.Drained();

        await Assert.ThrowsAsync<GroupNotFoundException>(() => EnqueueAsync(producer, "b"));
    }

    [Fact(Timeout = Limit)]
    public async Task A_producer_continues_once_it_has_reported_an_outage_to_all_who_wait()
    {
        FakeTimeProvider time = new();
        (InterceptedLog log, Task sending, TaskCompletionSource open) = Gated(NoResponse);
        List<string> failed = [];
        await using LogProducer producer = log.CreateProducer(new()
        {
            TimeProvider = time,
            OnRecordFailed = (record, error) =>
            {
                failed.Add($"{Encoding.UTF8.GetString(record.Value.Span)} {((WriteFailedException)error).Outcome}");
                throw new FormatException("A faulty callback must not stop the producer.");
            },
        });
        await EnqueueAsync(producer, "a");
        await sending;
        await EnqueueAsync(producer, "b", "c");
        Task[] flushes = [producer.FlushAsync(), producer.FlushAsync()];
        time.Advance(TimeSpan.FromMinutes(2));
        open.SetResult();

        await Assert.ThrowsAsync<WriteFailedException>(() => flushes[0]);
        var report = await Assert.ThrowsAsync<WriteFailedException>(() => flushes[1]);
        await EnqueueAsync(producer, "d");
        await producer.FlushAsync();

        Assert.Matches("last 3 records .* the first 1 may be stored", report.Message);
        Assert.Equal(["a Indeterminate", "b Rejected", "c Rejected"], failed);
        Assert.Equal("d", await log.TextAsync());
    }

    [Fact(Timeout = Limit)]
    public async Task A_stop_during_an_outage_logs_the_records_that_it_gives_up()
    {
        using RecordingLog events = new();
        ProducerSet node = new(events) { StallTimeout = TimeSpan.FromMilliseconds(1) };
        InterceptedLog log = new(LogOf(false)) { Producers = node, OnBatch = _ => Task.FromResult(NoResponse) };
        LogProducer producer = log.CreateProducer(new() { DeliveryTimeout = TimeSpan.FromDays(1) });
        await EnqueueAsync(producer, "a", "b");

        await node.StopAsync();

        await Assert.ThrowsAsync<WriteFailedException>(() => producer.DisposeAsync().AsTask());
        Assert.Contains("2 enqueued", Assert.Single(events.Lines(3750)), StringComparison.Ordinal);
    }

    [Fact(Timeout = Limit)]
    public async Task A_partitioned_flush_reports_every_partition_that_failed()
    {
        LogAppendResult full = new() { Outcome = WriteOutcome.Rejected, Reason = RejectReason.DiskFull };
        InterceptedLog partition = new(LogOf(false)) { OnBatch = _ => Task.FromResult(full) };
        await using var producer = new PartitionedLog("p", [partition, partition]).CreateProducer();
        await producer.EnqueueAsync("a", new byte[1]);
        await producer.EnqueueAsync("users/ada", new byte[1]);

        var report = await Assert.ThrowsAsync<WriteFailedException>(() => producer.FlushAsync());

        Assert.Matches("none is stored.*none is stored", report.Message);
    }

    [Fact(Timeout = Limit)]
    public async Task The_examples_of_the_manual_work()
    {
        using StringWriter output = new() { NewLine = "|" };

        Assert.True(await Recipes.StreamRecipes.UseAsync(LogOf(true), output));
        Assert.Equal("7: placed|7: paid|", output.ToString());
    }

    protected override void Define(ReplicaHostDefinition definition)
    {
        base.Define(definition);
        definition.Options.KeyValue.ValueBytesMax = 10_000;
    }

    private static async Task EnqueueAsync(LogProducer producer, params string[] records)
    {
        foreach (string record in records)
        {
            await producer.EnqueueAsync(Encoding.UTF8.GetBytes(record));
        }
    }

    /// <summary>Holds the first batch until it is let through, or answered with a given result.</summary>
    private (InterceptedLog Log, Task Sending, TaskCompletionSource Open) Gated(LogAppendResult? result = null)
    {
        (TaskCompletionSource sending, TaskCompletionSource open) = (Signal(), Signal());
        InterceptedLog log = new(LogOf(true));
        log.OnBatch = async send =>
        {
            log.OnBatch = next => next();
            sending.SetResult();
            await open.Task;
            return result ?? await send();
        };
        return (log, sending.Task, open);
    }

    /// <summary>Skips time, and keeps real timers.</summary>
    private sealed class JumpingClock : TimeProvider
    {
        public int Seconds { get; set; }

        public override long GetTimestamp() => base.GetTimestamp() + (Seconds * TimestampFrequency);
    }
}
