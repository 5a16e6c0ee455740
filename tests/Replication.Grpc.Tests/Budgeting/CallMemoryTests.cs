using System.Net;
using Google.Protobuf;
using Grpc.Core;
using Grpc.Net.Client;
using Replication.Groups.Resources;
using Replication.Grpc.Api;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Tests.Calls;
using Replication.Runtime;
using LogClient = Replication.Grpc.Api.V1.Log.LogClient;

namespace Replication.Grpc.Tests.Budgeting;

using RejectReason = Replication.Grpc.Api.V1.RejectReason;
using WriteOutcome = Replication.Grpc.Api.V1.WriteOutcome;

[Trait("Size", "Large")]
public sealed class CallMemoryTests : IAsyncLifetime
{
    private const string Group = "kv";
    private static readonly ByteString Key = ByteString.CopyFromUtf8("k"), Other = ByteString.CopyFromUtf8("other");
    private static readonly ByteString Large = ByteString.CopyFrom(new byte[1 << 20]);

    private TestCluster _cluster = null!;
    private GrpcChannel _channel = null!;
    private ReplicationClient _client = null!;
    private long _revision;

    private RequestMemory Memory => _cluster[1].RequestMemory;

    private KeyValue.KeyValueClient Kv => new(_channel);

    private RemoteKeyValueStore Store => _client.KeyValueStore(Group);

    private static TxnRequest ReadAndWrite =>
        new() { Group = Group, Then = { new TxnOp { Get = Key }, new TxnOp { Put = new() { Key = Other } } } };

    public async ValueTask InitializeAsync()
    {
        _cluster = new(TestCluster.OnLoopback(1))
        {
            Define = node =>
            {
                node.Options.MemoryLimitBytes = 128 << 20;
                node.ReplicatedLogs.Add("log");
            },
        };
        await _cluster.StartNodesAsync(1);
        Uri address = _cluster.Transports[1].Address!;
        _channel = GrpcChannel.ForAddress(address, new() { HttpHandler = new SocketsHttpHandler { UseProxy = false } });
        TimeSpan patience = Wait.Patience;
        _client = new(new() { Endpoints = { address }, CallTimeout = patience, AttemptTimeout = patience });
        var put = new KeyValueTransaction().Then(TxnOperation.Put(Key.Memory, Large.Memory));
        _revision = (await Store.CommitAsync(put)).Revision;
        await _client.ReplicatedLog("log").AppendAsync(Large.Memory);
    }

    public async ValueTask DisposeAsync()
    {
        _client.Dispose();
        _channel.Dispose();
        await using (_cluster)
        {
            await UntilAsync(() => Memory is { UsedBytes: 0, Waiting: 0, Calls.UsedBytes: 0 }
                && _cluster.Transports[1].Resources.Memory.BufferedBytes == 0);
        }
    }

    [Fact]
    public async Task The_window_of_a_stream_follows_the_budget()
    {
        foreach ((long heap, int window) in new[] { (1L, Grpc.Wire.StreamWindow.Bytes), (3, 4 << 20), (64, 8 << 20) })
        {
            _cluster.Transports[1].Resources.Memory.Requests = MemoryBudget.RequestsFor(heap << 30);
            using RawHttp2Client client = new();
            await client.ConnectAsync(_cluster.Transports[1].Address!.Port);

            Assert.Equal(window, await client.ReadWindowAsync());
        }
    }

    [Fact]
    public async Task A_backup_waits_for_its_budget_and_outlasts_a_full_queue()
    {
        byte[] value = new byte[1 << 20];
        new Random(1).NextBytes(value);
        await Store.CommitAsync(new KeyValueTransaction().Then(TxnOperation.Put(Key.Memory, value)));
        RequestMemory backups = _cluster[1].Memory.Backups;
        using MemoryReservation others = backups.TryReserve(backups.LimitBytes)!;
        List<MemoryLane> lanes =
            [Memory.LaneOf(MemoryUse.Response, 64 << 10)!, Memory.LaneOf(MemoryUse.Receiving, 64 << 10)!];
        using var call = new Backups.BackupsClient(_channel).Export(new() { Group = Group });
        Task<ExportGroupResponse[]> export = call.ResponseStream.ReadAllAsync().ToArrayAsync().AsTask();

        await UntilAsync(() => backups.Waiting == 1);
        lanes.ForEach(lane => lane.Add(lane.LimitBytes));
        others.Dispose();
        await UntilAsync(() => Memory.Waiting == 1 || export.IsCompleted);
        Assert.False(export.IsCompleted, $"{export.Exception}");
        lanes.ForEach(lane => lane.Add(-lane.LimitBytes));

        Assert.InRange((await export).Sum(chunk => chunk.Data.Length), value.Length, int.MaxValue);
    }

    [Fact]
    public async Task Large_responses_of_every_kind_wait_for_room_while_small_calls_pass()
    {
        ChangeQuery changes = new(KeyRange.Key(Key.Memory)) { FromRevision = _revision };
        LogClient log = new(_channel);
        BatchRequest batch = new() { Group = Group };
        batch.Operations.Add(new Operation { Kind = Operation.Types.Kind.Get, Key = Key });
        Func<Task<int>>[] reads =
        [
            async () => (await Kv.GetAsync(new() { Group = Group, Key = Key })).Value.Length,
            async () => (await Kv.ScanAsync(new() { Group = Group })).Items[0].Value.Length,
            async () => (await Kv.TxnAsync(ReadAndWrite)).Results[0].Items[0].Value.Length,
            async () => (await Kv.BatchAsync(batch)).Results[0].Value.Length,
            async () => (await Store.GetAsync(Key.Memory)).Value.Length,
            async () => (await Store.ReadRangeAsync(new(KeyRange.All))).Items[0].Value.Length,
            async () => (await Store.CommitAsync(ReadAndWrite.ToStore())).Results[0].Items[0].Value.Length,
            async () => (await Store.ReadChangesAsync(changes)).Changes[0].Item.Value.Length,
            async () => (await Store.WatchAsync(changes).SelectMany(b => b.Changes).FirstAsync()).Item.Value.Length,
            async () => (await log.ReadAsync(new() { Group = "log", From = 1 })).Records[0].Value.Length,
            async () => (await log.ReadStream(new() { Group = "log", From = 1, End = 2 }).ResponseStream
                .ReadAllAsync().SingleAsync()).Records[0].Value.Length,
        ];
        using MemoryReservation full = Fill(MemoryUse.Response);

        Task<int>[] waiting = [.. reads.Select(read => read())];
        await UntilAsync(() => Memory.Waiting == reads.Length);
        Assert.False((await Store.GetAsync(Other.Memory)).Found);
        Assert.True((await Kv.TxnAsync(new() { Group = Group, Then = { new TxnOp { Get = Other } } })).Succeeded);
        full.Dispose();

        Assert.All(await Task.WhenAll(waiting), length => Assert.Equal(Large.Length, length));
    }

    [Fact]
    public async Task Large_requests_wait_in_a_bounded_queue_and_only_admitted_ones_execute()
    {
        using MemoryReservation full = Fill(MemoryUse.Request);
        Task[] puts = [.. Enumerable.Range(0, 40).Select(i =>
            Kv.PutAsync(new() { Group = Group, Key = ByteString.CopyFrom((byte)i), Value = Large }).ResponseAsync)];
        await UntilAsync(() => Memory.Waiting + puts.Count(put => put.IsFaulted) == puts.Length);
        Assert.InRange(Memory.Waiting, 1, 32);
        await Kv.PutAsync(new() { Group = Group, Key = Other });
        bool[] wasRefused = [.. puts.Select(put => put.IsFaulted)];

        full.Dispose();

        for (int i = 0; i < puts.Length; i++)
        {
            await (wasRefused[i] ? RejectedAsync(RejectReason.Overloaded, puts[i]) : puts[i]);
            Assert.NotEqual(wasRefused[i], (await Store.GetAsync(new[] { (byte)i })).Found);
        }
    }

    [Fact]
    public async Task Hundreds_of_refused_uploads_do_not_break_their_connection()
    {
        using MemoryReservation full = Fill(MemoryUse.Request), queue = Fill(MemoryUse.Receiving);
        Marshaller<byte[]> raw = new(bytes => bytes, bytes => bytes);
        Method<byte[], byte[]> put = new(MethodType.ClientStreaming, "replication.v1.KeyValue", "Put", raw, raw);
        byte[] request = new PutRequest { Value = ByteString.CopyFrom(new byte[140_000]) }.ToByteArray();

        await Parallel.ForAsync(0, 800, new ParallelOptions { MaxDegreeOfParallelism = 50 }, async (_, token) =>
        {
            // The request is still open when the node decides.
            using var call = _channel.CreateCallInvoker().AsyncClientStreamingCall(put, null, default);
            await call.RequestStream.WriteAsync(request, token);
            await Task.WhenAny(call.ResponseAsync, Task.Delay(100, token));
            await call.RequestStream.CompleteAsync();
            await RejectedAsync(RejectReason.Overloaded, call.ResponseAsync);
        });
    }

    [Fact]
    public async Task A_deep_pipeline_is_slowed_down_and_not_refused()
    {
        long others = Memory.Calls.LimitBytes / 8 * (int)CallPriority.Stream;
        Memory.Calls.Add(others);
        using var stream = Kv.PipelineMany();
        PipelinedCall put = new() { Put = new() { Group = Group, Key = Other } };

        await stream.RequestStream.WriteAsync(new() { Calls = { Enumerable.Repeat(put, 3000) } });
        await stream.RequestStream.CompleteAsync();

        var answers = stream.ResponseStream.ReadAllAsync().SelectMany(batch => batch.Answers);
        Assert.Equal(3000, await answers.CountAsync(answer => answer.Write is not null));
        Memory.Calls.Remove(others);
    }

    [Fact]
    public async Task A_write_without_room_is_rejected_before_its_deadline()
    {
        using MemoryReservation full = Fill(MemoryUse.Response);

        Task write = Kv.TxnAsync(ReadAndWrite, deadline: DateTime.UtcNow.AddSeconds(5)).ResponseAsync;

        await RejectedAsync(RejectReason.Overloaded, write);
        Assert.False((await Store.GetAsync(Other.Memory)).Found);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_request_that_would_expand_beyond_the_budget_is_refused_undecoded(bool isCompressed)
    {
        BatchRequest batch = new() { Group = Group, Operations = { Enumerable.Repeat(new Operation(), 200_000) } };
        Metadata headers = isCompressed ? new() { { "grpc-internal-encoding-request", "gzip" } } : [];

        string message = await RejectedAsync(RejectReason.InvalidArgument, Kv.BatchAsync(batch, headers).ResponseAsync);

        Assert.Contains("once decoded", message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Renewals_and_status_pass_when_too_many_calls_are_open()
    {
        long lease = (await Store.GrantLeaseAsync(TimeSpan.FromMinutes(5))).Id;
        long others = Memory.Calls.LimitBytes / 8 * (int)CallPriority.Ordinary;
        Memory.Calls.Add(others);

        await RejectedAsync(RejectReason.Overloaded, Kv.PutAsync(new() { Group = Group, Key = Other }).ResponseAsync);
        Assert.NotNull(await Store.KeepAliveAsync(lease));
        Assert.Equal(1, (await Kv.StatusAsync(new())).NodeId);
        Task<KeyValueReadResult> retried = Store.GetAsync(Other.Memory).AsTask();
        await UntilAsync(() => Memory.Refusals > 2);
        Memory.Calls.Remove(others);

        Assert.False((await retried).Found);
    }

    [Fact]
    public async Task Stalled_readers_and_senders_lose_their_memory_to_waiting_calls()
    {
        using RawHttp2Client stalled = new();
        await stalled.ConnectAsync(_cluster.Transports[1].Address!.Port);
        GetRequest get = new() { Group = Group, Key = Key };
        await stalled.CallAsync("/replication.v1.KeyValue/Put", Header(4 << 20), ends: false);
        for (int i = 0; i < 5; i++)
        {
            byte[] body = [.. Header(get.CalculateSize()), .. get.ToByteArray()];
            await stalled.CallAsync("/replication.v1.KeyValue/Get", body);
        }

        await UntilAsync(() => Memory.UsedBytes == 18 << 20);

        // They wait for 10 s at most, which is before the silent connection times out.
        await Task.WhenAll(
            Kv.GetAsync(get).ResponseAsync,
            Kv.PutAsync(new() { Group = Group, Key = Other, Value = Large }).ResponseAsync);

        static byte[] Header(int length) => [0, .. BitConverter.GetBytes(IPAddress.HostToNetworkOrder(length))];
    }

    [Fact]
    public async Task Watches_that_wait_for_memory_deliver_every_revision_once()
    {
        for (int i = 0; i < 4; i++)
        {
            await Kv.PutAsync(new() { Group = Group, Key = Key, Value = i == 2 ? Other : Large });
        }

        ChangeQuery query = new(KeyRange.All) { FromRevision = _revision };
        TaskCompletionSource resume = new(TaskCreationOptions.RunContinuationsAsynchronously);
        using MemoryReservation full = Fill(MemoryUse.Response);
        Task[] slow = [.. Enumerable.Range(0, 3).Select(_ => WatchAsync(resume.Task))];
        await UntilAsync(() => Memory.Waiting == slow.Length);

        // A small batch on the same stream does not wait behind them.
        await Store.WatchAsync(query with { FromRevision = _revision + 3, MaxBytes = 1 }).SelectMany(b => b.Changes)
            .FirstAsync().AsTask().WaitAsync(Wait.Patience);
        full.Dispose();

        await Task.WhenAll(Enumerable.Range(0, 8).Select(_ => WatchAsync(Task.CompletedTask)));
        resume.SetResult();
        await Task.WhenAll(slow);

        async Task WatchAsync(Task pause)
        {
            using CancellationTokenSource patience = new(Wait.Patience);
            long next = _revision;
            await foreach (var change in Store.WatchAsync(query, patience.Token).SelectMany(b => b.Changes).Take(5))
            {
                Assert.Equal(next++, change.Revision);
                await pause;
            }
        }
    }

    [Fact]
    public async Task A_watch_holds_no_memory_while_it_waits_for_credit_between_batches()
    {
        await Kv.PutAsync(new() { Group = Group, Key = Key, Value = Large });
        using var call = new History.HistoryClient(_channel).WatchMany();
        ChangesRequest request = new() { Group = Group, Keys = new() { Key = Key }, FromRevision = _revision };
        WatchCommand start = new() { Id = 1, Start = request, WindowBytes = 1 << 10 };
        await call.RequestStream.WriteAsync(new() { Commands = { start } });

        // The first value takes all the credit, so only a heartbeat can follow it.
        using CancellationTokenSource patience = new(Wait.Patience);
        WatchEvent next = await call.ResponseStream.ReadAllAsync(patience.Token).SelectMany(each => each.Events)
            .SkipWhile(each => each.Response.Length < Large.Length).Skip(1).FirstAsync();

        Assert.Empty(next.Ids);
        await UntilAsync(() => Memory.UsedBytes == 0);
    }

    [Fact]
    public async Task A_watch_that_stops_reading_within_a_batch_loses_its_memory_to_a_waiting_call()
    {
        await Kv.PutAsync(new() { Group = Group, Key = Other, Value = Large });
        var delete = await Store.CommitAsync(new KeyValueTransaction().Then(TxnOperation.DeleteRange(KeyRange.All)));
        await using var watch = await Stores.Watches.StartAsync(
            Store, new(KeyRange.All) { FromRevision = delete.Revision, IncludePrevious = true });
        await UntilAsync(() => Memory.UsedBytes > 6 << 20);

        (await Memory.ReserveAsync(Memory.LimitBytes, default).AsTask().WaitAsync(Wait.Patience)).Dispose();

        ChangeBatch batch = await Stores.Watches.NextAsync(watch);
        Assert.Equal([Large.Length, Large.Length], batch.Changes.Select(change => change.Previous!.Value.Value.Length));
    }

    [Fact]
    public async Task An_invalid_transaction_is_rejected_although_its_result_is_estimated_first()
    {
        TxnOp inverted = new() { GetRange = new() { Keys = new() { Start = Other, End = Key } } };

        Task write = Kv.TxnAsync(new() { Group = Group, Then = { inverted } }).ResponseAsync;

        await RejectedAsync(RejectReason.InvalidArgument, write);
    }

    private static async Task<string> RejectedAsync(RejectReason reason, Task call)
    {
        RpcException failure = await Assert.ThrowsAsync<RpcException>(() => call);
        ReplicationError error = ErrorDetails.Find(failure) ?? throw failure;
        Assert.Equal((WriteOutcome.Rejected, reason), (error.Outcome, error.Reason));
        return failure.Status.Detail;
    }

    private MemoryReservation Fill(MemoryUse use)
    {
        MemoryReservation all = new(Memory, use);
        all.Force(Memory.LaneOf(use, Large.Length)!.LimitBytes);
        return all;
    }
}
