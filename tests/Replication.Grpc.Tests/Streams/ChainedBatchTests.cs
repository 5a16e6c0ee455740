using System.Reflection;
using System.Text;
using System.Threading.Channels;
using Replication.Grpc.Tests.Stores;
using Replication.Hosting;
using static Replication.Grpc.Tests.Streams.StreamCalls;

namespace Replication.Grpc.Tests.Streams;

/// <summary>Several batches of one writer are in flight, and the test decides when each arrives.</summary>
[Trait("Size", "Large")]
public sealed class ChainedBatchTests : SingleNodeTest
{
    private static readonly LogAppendResult Full =
        new() { Outcome = WriteOutcome.Rejected, Reason = RejectReason.DiskFull };

    private readonly Channel<Call> _calls = System.Threading.Channels.Channel.CreateUnbounded<Call>();
    private readonly ManualClock _time = new();
    private readonly List<Task<LogAppendResult>> _appends = [];
    private readonly List<string> _failed = [];

    [Theory(Timeout = Limit)]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Batches_that_overtake_each_other_are_stored_in_call_order(bool isRemote)
    {
        (InterceptedLog log, LogProducer producer) = await StartAsync(isRemote);
        Call[] calls = await SendAsync(producer, "a", "b", "c");
        log.OnBatch = send => send();

        Assert.Equal(RejectReason.SequenceOutOfWindow, (await calls[2].DeliverAsync()).Reason);
        await Task.WhenAll(calls[1].DeliverAsync(), calls[0].DeliverAsync());

        Assert.Equal([2L, 3, 4], (await Task.WhenAll(_appends)).Select(result => result.Position));
        Assert.Equal("0 a b c", await log.TextAsync());
    }

    [Fact(Timeout = Limit)]
    public async Task Batches_behind_a_rejected_one_are_sent_again_and_stored_once()
    {
        (InterceptedLog log, LogProducer producer) = await StartAsync();
        Call[] calls = await SendAsync(producer, "a", "b", "c");
        log.OnBatch = send => send();

        Array.ForEach(calls, call => call.Response.SetResult(call == calls[0] ? Full : NoResponse));

        Assert.Equal([0L, 2, 3], (await Task.WhenAll(_appends)).Select(result => result.Position));
        await Task.WhenAll(calls[1].Send(), calls[2].Send());
        Assert.Equal("0 b c", await log.TextAsync());
    }

    [Fact(Timeout = Limit)]
    public async Task No_batch_passes_the_parts_of_one_that_is_split()
    {
        (InterceptedLog log, LogProducer producer) = await StartAsync();
        Call[] first = await SendAsync(producer, "a");
        Task[] split = [producer.SendAsync("b"), producer.SendAsync(new('x', 20_000)), producer.SendAsync("c")];
        await first[0].DeliverAsync();
        Call refused = await _calls.Reader.ReadAsync();
        Call[] later = await SendAsync(producer, "d");
        log.OnBatch = send => send();

        later[0].Response.SetResult(NoResponse);
        refused.Response.SetException(await Assert.ThrowsAsync<ArgumentException>(refused.Send));

        await Assert.ThrowsAsync<ArgumentException>(() => split[1]);
        await Task.WhenAll(_appends);
        await later[0].Send();
        Assert.Equal("0 a b c d", await log.TextAsync());
    }

    [Fact(Timeout = Limit)]
    public async Task Batches_behind_an_unknown_outcome_are_reported_as_unknown()
    {
        (InterceptedLog log, LogProducer producer) = await StartAsync();
        List<Call> calls = [];
        foreach (string text in (string[])["a", "b"])
        {
            _time.Advance();
            await producer.EnqueueAsync(Encoding.UTF8.GetBytes(text));
            calls.Add(await _calls.Reader.ReadAsync());
            await calls[^1].Send();
        }

        await producer.EnqueueAsync("c"u8.ToArray());
        await log.CloseSessionAsync(log.Session!, default);
        log.OnBatch = send => send();
        calls.ForEach(call => call.Response.SetResult(NoResponse));

        var report = await Assert.ThrowsAsync<WriteFailedException>(() => producer.FlushAsync());
        await producer.SendAsync("d");
        Assert.Matches("last 3 records .* the first 2 may be stored", report.Message);
        Assert.Equal(["a Indeterminate", "b Indeterminate", "c Rejected"], _failed);
        Assert.Equal("0 a b d", await log.TextAsync());
    }

    [Fact(Timeout = Limit)]
    public async Task Batches_that_find_their_session_expired_are_stored_once_in_a_new_one()
    {
        (InterceptedLog log, LogProducer producer) = await StartAsync();
        Call[] calls = await SendAsync(producer, "a", "b", "c");
        log.OnBatch = send => send();

        await calls[0].DeliverAsync();
        await log.CloseSessionAsync(log.Session!, default);
        await calls[1].DeliverAsync();
        await calls[2].DeliverAsync();

        Assert.Equal([2L, 3, 4], (await Task.WhenAll(_appends)).Select(result => result.Position));
        Assert.Equal("0 a b c", await log.TextAsync());
    }

    [Fact(Timeout = Limit)]
    public async Task A_wrapper_that_stops_waiting_for_a_stored_batch_causes_no_duplicate()
    {
        (InterceptedLog log, LogProducer producer) = await StartAsync(isWrapped: true);
        Call first = (await SendAsync(producer, "a"))[0];
        log.OnBatch = send => send();
        _time.Advance();
        Task<LogAppendResult> second = producer.SendAsync("b");

        await first.Send();
        first.Response.SetCanceled();

        Assert.Equal((3, "0 a b"), ((await second).Position, await log.TextAsync()));
    }

    [Fact(Timeout = Limit)]
    public async Task A_batch_does_not_follow_one_whose_condition_failed()
    {
        await UntilAsync(() => !Host.ReplicatedLog("log").WriteBasis.IsNone);
        IReplicatedLog log = LogOf(true);
        RequestId first = (await log.OpenSessionAsync(TimeSpan.FromHours(1))).Next();
        LogMessage[] records = [new("a"u8.ToArray())];

        await log.AppendBatchAsync(records, new() { IsChained = true, ExpectedPosition = 9 }, first);
        var result = await log.TryAppendBatchAsync(records, new() { IsChained = true }, first with { Sequence = 2 });

        Assert.Equal((RejectReason.SequenceOutOfWindow, ""), (result.Reason, await log.TextAsync()));
    }

    [Theory(Timeout = Limit)]
    [InlineData(0, false)]
    [InlineData(1, false)]
    [InlineData(0, true)]
    public async Task An_import_overlaps_its_batches_and_stores_each_once(int otherRecords, bool losesResponse)
    {
        (InterceptedLog log, _) = await StartAsync();
        string[] values = [.. Enumerable.Range(0, 500).Select(i => $"{i,9_000}")];
        using MemoryStream input = new(Encoding.UTF8.GetBytes(string.Concat(values.Select(Line))));
        Task import = log.ImportAsync(input);
        await (await _calls.Reader.ReadAsync()).DeliverAsync();
        (Call second, Call third) = (await _calls.Reader.ReadAsync(), await _calls.Reader.ReadAsync());
        await Task.WhenAll(Enumerable.Range(0, otherRecords).Select(async _ => await log.AppendStringAsync("0")));

        LogAppendResult result = await second.Send();
        await third.DeliverAsync();
        second.Response.SetResult(losesResponse ? NoResponse : result);
        while (await Task.WhenAny(import, _calls.Reader.ReadAsync().AsTask()) is Task<Call> next)
        {
            await (await next).DeliverAsync();
        }

        await import;
        Assert.Equal(values, await LogOf(false).ReadAsync(1)
            .Select(record => record.ReadString()).Where(value => value != "0").ToArrayAsync());

        static string Line(string value) => $"{{\"value\":\"{value}\"}}\n";
    }

    protected override void Define(ReplicaHostDefinition definition)
    {
        base.Define(definition);
        definition.Options.KeyValue.ValueBytesMax = 10_000;
    }

    private async Task<(InterceptedLog, LogProducer)> StartAsync(bool isRemote = true, bool isWrapped = false)
    {
        await UntilAsync(() => !Host.ReplicatedLog("log").WriteBasis.IsNone);
        InterceptedLog log = new(LogOf(isRemote));
        LogProducer producer = (isWrapped ? Wrapper.Of(log) : log).CreateProducer(new()
        {
            TimeProvider = _time,
            OnRecordFailed = (record, error) =>
                _failed.Add($"{Encoding.UTF8.GetString(record.Value.Span)} {((WriteFailedException)error).Outcome}"),
        });
        await producer.SendAsync("0");
        log.OnBatch = send =>
        {
            Call call = new(send, new(TaskCreationOptions.RunContinuationsAsynchronously));
            _calls.Writer.TryWrite(call);
            return call.Response.Task;
        };
        return (log, producer);
    }

    /// <summary>Makes a batch of each record, and waits until all are in flight.</summary>
    private async Task<Call[]> SendAsync(LogProducer producer, params string[] records)
    {
        List<Call> calls = [];
        foreach (string record in records)
        {
            _time.Advance();
            _appends.Add(producer.SendAsync(record));
            calls.Add(await _calls.Reader.ReadAsync());
        }

        return [.. calls];
    }

    /// <summary>An application's own implementation of the interface.</summary>
    public class Wrapper : DispatchProxy
    {
        private IReplicatedLog? _log;

        public static IReplicatedLog Of(IReplicatedLog log)
        {
            IReplicatedLog wrapper = Create<IReplicatedLog, Wrapper>();
            ((Wrapper)wrapper)._log = log;
            return wrapper;
        }

        protected override object? Invoke(MethodInfo? targetMethod, object?[]? args) =>
            targetMethod!.Invoke(_log, args);
    }

    private sealed record Call(Func<Task<LogAppendResult>> Send, TaskCompletionSource<LogAppendResult> Response)
    {
        public async Task<LogAppendResult> DeliverAsync()
        {
            Response.SetResult(await Send());
            return await Response.Task;
        }
    }

    /// <summary>Moves only in steps of 20 ms, and keeps real timers.</summary>
    internal sealed class ManualClock : TimeProvider
    {
        private long _now;

        public void Advance() => Interlocked.Add(ref _now, TimestampFrequency / 50);

        public override long GetTimestamp() => Interlocked.Read(ref _now);
    }
}
