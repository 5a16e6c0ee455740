using Microsoft.Extensions.Time.Testing;
using Replication.Grpc.Tests.Stores;
using Replication.Hosting;
using Replication.Log;
using Replication.Primitives;
using static Replication.Grpc.Tests.Streams.StreamCalls;

namespace Replication.Grpc.Tests.Streams;

public sealed class ProducerTests : SingleNodeTest
{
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
            appends.Add(producer.AppendAsync(reused).AsTask());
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
        Task<LogAppendResult> cancelled = producer.AppendAsync(new byte[2], impatient.Token).AsTask();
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
    public async Task A_bad_record_fails_alone()
    {
        (InterceptedLog log, Task sending, TaskCompletionSource open) = Gated();
        await using LogProducer producer = log.CreateProducer();
        _ = producer.SendAsync("a");
        await sending;
        Task[] batch = [producer.SendAsync("b"), producer.SendAsync(new('x', 20_000)), producer.SendAsync("c")];
        open.SetResult();

        await Assert.ThrowsAsync<ArgumentException>(() => producer.EnqueueAsync(Array.Empty<byte>()).AsTask());
        await Assert.ThrowsAsync<ArgumentException>(() => batch[1]);
        await Task.WhenAll(batch[0], batch[2]);
        Assert.Equal("a b c", await log.TextAsync());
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
}
