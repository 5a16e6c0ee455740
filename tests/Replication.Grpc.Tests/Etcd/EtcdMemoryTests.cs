using System.IO.Pipelines;
using System.Text;
using Google.Protobuf;
using Grpc.Core;
using Microsoft.Extensions.Time.Testing;
using Replication.Etcd.Json;
using Replication.Etcd.Protocol;
using Replication.Groups.Resources;
using Replication.Grpc.Tests.Calls;
using static Replication.Grpc.Tests.Etcd.EtcdCluster;

namespace Replication.Grpc.Tests.Etcd;

[Trait("Size", "Large")]
public sealed class EtcdMemoryTests : IAsyncLifetime
{
    private static readonly string Large = new('v', 1 << 20);

    private EtcdCluster Cluster { get; set; } = null!;

    private RequestMemory Memory => Cluster.Store().Replica.Environment.Requests;

    public async ValueTask InitializeAsync()
    {
        Cluster = await StartAsync(define: node => node.Options.MemoryLimitBytes = 128 << 20);
        await Cluster.PutAsync("a", Large);
    }

    public async ValueTask DisposeAsync()
    {
        await using EtcdCluster cluster = Cluster;
        await UntilAsync(() => (Memory.UsedBytes, Memory.Waiting) == (0, 0));
    }

    [Fact]
    public async Task Large_responses_wait_for_memory_while_small_calls_pass()
    {
        KV.KVClient kv = Cluster.Kv();
        await Cluster.Leases().LeaseGrantAsync(new() { ID = 7, TTL = 600 });
        await kv.TxnAsync(Txn(40, i => new() { RequestPut = new() { Key = Bytes($"k{i:D4000}"), Lease = 7 } }));
        long past = await Cluster.PutAsync("gone", Large);
        await Cluster.PutAsync("gone");
        await Cluster.PutAsync("old", Large);
        using MemoryReservation all = await FillAsync();

        var get = kv.RangeAsync(new() { Key = Bytes("a") });
        var history = kv.RangeAsync(new() { Key = Bytes("gone"), Revision = past });
        var lists = Enumerable.Range(0, 3).Select(_ => kv.TxnAsync(Lists(8)).ResponseAsync).ToArray();
        var swap = kv.PutAsync(new() { Key = Bytes("old"), PrevKv = true });
        var lease = Cluster.Leases().LeaseTimeToLiveAsync(new() { ID = 7, Keys = true });
        var json = PostAsync("kv/range", """{"key": "YQ=="}""");
        await UntilAsync(() => Memory.Waiting == 8);
        Assert.Equal(1, (await kv.RangeAsync(new() { Key = Bytes("old"), KeysOnly = true })).Kvs[0].Version);
        Assert.Equal(Bytes("v"), (await kv.PutAsync(new() { Key = Bytes("gone"), PrevKv = true })).PrevKv.Value);
        all.Dispose();

        Assert.All(
            [(await get).Kvs[0], (await history).Kvs[0], (await swap).PrevKv],
            item => Assert.Equal(Large, item.Value.ToStringUtf8()));
        Assert.All(await Task.WhenAll(lists), list => Assert.InRange(list.CalculateSize(), 8 << 20, 9 << 20));
        Assert.Equal(40, (await lease).Keys.Count);
        Assert.Contains(Bytes(Large).ToBase64(), await json, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_call_that_can_never_fit_is_refused_without_waiting()
    {
        using MemoryReservation all = await FillAsync();

        RpcException error = await Assert.ThrowsAsync<RpcException>(async () => await Cluster.Kv().TxnAsync(Lists(40)));
        string json =
            await PostAsync("kv/txn", $"{{\"compare\":[{string.Join(',', Enumerable.Repeat("{}", 200_000))}]}}");

        Assert.Equal(StatusCode.ResourceExhausted, error.StatusCode);
        Assert.All([error.Message, json], text => Assert.Contains("fewer items", text, StringComparison.Ordinal));
    }

    [Fact]
    public async Task A_write_whose_client_stops_waiting_is_not_executed()
    {
        using (await FillAsync())
        {
            using (Cluster.Kv().DeleteRangeAsync(new() { Key = Bytes("a"), PrevKv = true }))
            {
                await UntilAsync(() => Memory.Waiting == 1);
            }

            await UntilAsync(() => Memory.Waiting == 0);
        }

        Assert.Single((await Cluster.Kv().RangeAsync(new() { Key = Bytes("a") })).Kvs);
    }

    [Fact]
    public async Task A_response_holds_memory_until_it_is_read()
    {
        using var slow = StartUnread(Lists(12));
        await slow.ResponseHeadersAsync;

        Assert.InRange(Memory.UsedBytes, 16 << 20, 17 << 20);
        Assert.True(await slow.ResponseStream.MoveNext());
        Assert.False(await slow.ResponseStream.MoveNext());
    }

    [Fact]
    public async Task A_stalled_reader_gives_way_to_a_waiting_call()
    {
        using var slow = StartUnread(Lists(12));
        await slow.ResponseHeadersAsync;

        Assert.Single((await Cluster.Kv().TxnAsync(Lists(1), deadline: DateTime.UtcNow.AddMinutes(1))).Responses);
    }

    [Fact]
    public async Task Watches_that_wait_for_memory_lose_no_event_and_report_no_early_progress()
    {
        WatchProbe[] streams = [.. Enumerable.Range(0, 12).Select(_ => new WatchProbe(Cluster.Watches()))];
        await Task.WhenAll(streams.Select(stream => stream.CreateAsync("a")));
        using MemoryReservation all = await FillAsync();
        long[] revisions = [await Cluster.PutAsync("a", Large), await Cluster.PutAsync("a")];
        await UntilAsync(() => Memory.Waiting == 8);
        await Task.WhenAll(streams.Select(stream => stream.RequestProgressAsync()));

        all.Dispose();

        await Task.WhenAll(streams.Select(async stream =>
        {
            List<long> seen = [];
            while (await stream.NextAsync() is { Events.Count: > 0 } response)
            {
                seen.AddRange(response.Events.Select(change => change.Kv.ModRevision));
            }

            Assert.Equal(revisions, seen);
            stream.Dispose();
        }));
    }

    [Fact]
    public async Task A_watch_whose_events_can_never_fit_is_canceled_as_compacted()
    {
        await Task.WhenAll(Enumerable.Range(0, 6).Select(i => Cluster.PutAsync($"a{i}", Large)));
        long revision =
            (await Cluster.Kv().DeleteRangeAsync(new() { Key = Bytes("a"), RangeEnd = Bytes("b") })).Header.Revision;
        WatchCreateRequest create =
            new() { Key = Bytes("a"), RangeEnd = Bytes("b"), PrevKv = true, StartRevision = revision };
        using HttpRequestMessage request = new(HttpMethod.Post, new Uri(Cluster.Address(), "v3/watch"));
        request.Content = new StringContent(new WatchRequest { CreateRequest = create }.ToString());

        using var response = await Cluster.Http.SendAsync(request, HttpCompletionOption.ResponseHeadersRead);

        using StreamReader lines = new(await response.Content.ReadAsStreamAsync());
        await lines.ReadLineAsync();
        Assert.Contains(
            $"\"canceled\":true,\"compact_revision\":\"{revision + 1}\",\"cancel_reason\":\"the events",
            await lines.ReadLineAsync(), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Full_memory_refuses_new_watches_and_lets_renewals_pass()
    {
        await Cluster.Leases().LeaseGrantAsync(new() { ID = 7, TTL = 600 });
        using (WatchProbe stream = new(Cluster.Watches()))
        {
            Assert.False((await stream.CreateAsync(new string('k', 1000))).Canceled);
            using MemoryReservation all = await FillAsync();
            long others = Memory.Calls.LimitBytes / 8 * 7;
            Memory.Calls.Add(others);

            Assert.Contains("memory limit", (await stream.CreateAsync("b")).CancelReason, StringComparison.Ordinal);
            Assert.Equal(1, Cluster.Store().Watches.Slots.Limit);
            using var renewals = Cluster.Leases().LeaseKeepAlive();
            for (int i = 0; i < 300; i++)
            {
                await renewals.RequestStream.WriteAsync(new() { ID = 7 });
            }

            await renewals.RequestStream.CompleteAsync();
            Assert.Equal(300, await renewals.ResponseStream.ReadAllAsync().CountAsync(lease => lease.TTL == 600));
            Memory.Calls.Remove(others);
            Assert.False((await stream.CreateAsync("b")).Canceled);
        }

        await UntilAsync(() => (Memory.Calls.UsedBytes, Cluster.Store().WatchCount) == (0, 0));
    }

    [Fact]
    public async Task A_slow_JSON_upload_keeps_its_memory_only_until_another_waits()
    {
        FakeTimeProvider time = new();
        byte[] put = Encoding.ASCII.GetBytes(new PutRequest { Value = Bytes(Large) }.ToString());
        Pipe slowBody = new();
        await slowBody.Writer.WriteAsync(put.AsMemory(0, 5000));
        await using JsonRequests slow = new(slowBody.Reader, put.Length, Memory, time);
        await using JsonRequests fast = new(PipeReader.Create(new MemoryStream(put)), null, Memory, time);
        Task stalled = slow.ReadAsync<PutRequest>(default).AsTask();
        time.Advance(TimeSpan.FromMinutes(1));

        Task<PutRequest?> waiting = fast.ReadAsync<PutRequest>(default).AsTask();
        await UntilAsync(() => Memory.Waiting == 1);
        Assert.False(stalled.IsCompleted);
        time.Advance(TimeSpan.FromSeconds(1));
        await slowBody.Writer.WriteAsync(put.AsMemory(5000, 70_000));
        time.Advance(TimeSpan.FromSeconds(1));

        Assert.Equal(StatusCode.Unavailable, (await Assert.ThrowsAsync<RpcException>(() => stalled)).StatusCode);
        await slow.DisposeAsync();
        Assert.Equal(Large, (await waiting)!.Value.ToStringUtf8());
    }

    [Fact]
    public async Task A_lone_list_may_return_a_quarter_of_the_memory_limit()
    {
        await Task.WhenAll(Enumerable.Range(0, 5).Select(i => Cluster.PutAsync($"a{i}", Large)));
        RangeRequest range = new() { Key = Bytes("a"), RangeEnd = Bytes("b"), Limit = 5, KeysOnly = true };
        TxnRequest txn = Txn(2, _ => new() { RequestTxn = Txn(3, _ => new() { RequestRange = range }) });
        RangeResponse page = await Cluster.Kv().RangeAsync(range);
        TxnResponse all = await Cluster.Kv().TxnAsync(txn);
        ByteString value = Bytes(Large);
        all.Responses.SelectMany(part => part.ResponseTxn.Responses).SelectMany(part => part.ResponseRange.Kvs)
            .Concat(page.Kvs).ToList().ForEach(item => item.Value = value);

        range.KeysOnly = false;

        Assert.True(page.Equals(await Cluster.Kv().RangeAsync(range)));
        Assert.True(all.Equals(await Cluster.Kv().TxnAsync(txn)));
    }

    [Fact]
    public async Task A_slow_but_steady_reader_gives_way_to_a_waiting_call()
    {
        using RawHttp2Client slow = new();
        await slow.ConnectAsync(Cluster.Address().Port);
        byte[] list = Lists(20).ToByteArray();
        await slow.CallAsync("/etcdserverpb.KV/Txn", [0, 0, 0, 0, checked((byte)list.Length), .. list]);
        await slow.ReadAsync(RawHttp2Client.Window);

        Task<TxnResponse> waiting = Cluster.Kv().TxnAsync(Lists(1)).ResponseAsync;
        Exception? reset = await Record.ExceptionAsync(async () =>
        {
            for (int i = 0; i < 300; i++)
            {
                await Task.Delay(100);
                await slow.GrantAndPingAsync(32 << 10);
                await slow.ReadAsync(32 << 10);
            }
        });

        Assert.Contains("frame of type 3", reset?.Message, StringComparison.Ordinal);
        Assert.Single((await waiting).Responses);
    }

    [Fact]
    public async Task Idle_renewal_streams_leave_room_for_ordinary_calls()
    {
        Memory.Calls.Add(Memory.Calls.LimitOf(CallPriority.Stream));
        var leases = Cluster.Leases();
        List<IDisposable> open = [];

        await Assert.ThrowsAsync<RpcException>(async () =>
        {
            while (open.Count < 1000)
            {
                var stream = leases.LeaseKeepAlive();
                open.Add(stream);
                await stream.RequestStream.WriteAsync(new() { ID = 7 });
                await stream.ResponseStream.MoveNext();
            }
        });

        Assert.InRange(open.Count, 40, 60);
        await Cluster.PutAsync("b");
        open.ForEach(stream => stream.Dispose());
        await UntilAsync(() => Memory.RenewalStreams.UsedBytes == 0);
    }

    [Fact]
    public async Task Calls_that_are_refused_before_their_handler_get_the_text_of_etcd()
    {
        const string Text = "etcdserver: too many requests";
        using MemoryReservation full = new(Memory, MemoryUse.Request), queue = new(Memory, MemoryUse.Receiving);
        full.Force(Memory.LimitBytes);
        queue.Force(Memory.LimitBytes);
        await RefusedAsync(StatusCode.ResourceExhausted, Cluster.PutAsync("b", Large));

        Memory.Calls.Add(Memory.Calls.LimitBytes);
        await RefusedAsync(StatusCode.ResourceExhausted, Cluster.PutAsync("b"));
        using var watch = Cluster.Watches().Watch();
        await RefusedAsync(StatusCode.Unavailable, watch.ResponseStream.MoveNext());
        Assert.Equal($$"""{"error":"{{Text}}","code":8,"message":"{{Text}}"}""", await PostAsync("kv/range", "{}"));

        static async Task RefusedAsync(StatusCode code, Task call)
        {
            RpcException error = await Assert.ThrowsAsync<RpcException>(() => call);
            Assert.Equal((code, Text), (error.StatusCode, error.Status.Detail));
            Assert.Null(error.Trailers.Get("grpc-status-details-bin"));
        }
    }

    private static TxnRequest Txn(int count, Func<int, RequestOp> operation) =>
        new() { Success = { Enumerable.Range(0, count).Select(operation) } };

    private static TxnRequest Lists(int count) =>
        Txn(count, _ => new() { RequestRange = new() { Key = Bytes("a"), RangeEnd = Bytes("b") } });

    private ValueTask<MemoryReservation> FillAsync() => Memory.ReserveAsync(Memory.LimitBytes / 2, default);

    // As a stream, the response is not read until the test asks for it.
    private AsyncServerStreamingCall<byte[]> StartUnread(TxnRequest request)
    {
        Marshaller<byte[]> raw = new(bytes => bytes, bytes => bytes);
        Method<byte[], byte[]> method = new(MethodType.ServerStreaming, "etcdserverpb.KV", "Txn", raw, raw);
        CallInvoker invoker = Cluster.Channel().CreateCallInvoker();
        return invoker.AsyncServerStreamingCall(method, null, default, request.ToByteArray());
    }

    private async Task<string> PostAsync(string path, string body)
    {
        using HttpResponseMessage response =
            await Cluster.Http.PostAsync(new Uri(Cluster.Address(), "v3/" + path), new StringContent(body));
        return await response.Content.ReadAsStringAsync();
    }
}
