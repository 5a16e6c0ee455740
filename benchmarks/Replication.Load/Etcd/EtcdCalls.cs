using Google.Protobuf;
using Grpc.Core;
using Grpc.Net.Client;
using Replication.Load.Etcd.Api;
using Replication.Load.Measuring;
using Replication.Load.Systems;

namespace Replication.Load.Etcd;

/// <summary>The calls of a workload in etcd's API.</summary>
internal sealed class EtcdCalls(Workload load, Uri target)
{
    public Task WriteAsync(GrpcUnary grpc, int store, ByteString key, ByteString value) =>
        load.Operation == StoreCall.Txn
        ? TxnAsync(grpc, key, value)
        : grpc.CallAsync(
            "etcdserverpb.KV/Put", new PutRequest { Key = key, Value = value }, PutResponse.Parser, default);

    public Task ReadAsync(GrpcUnary grpc, int store, ByteString key) => load.Operation == StoreCall.Scan
        ? ScanAsync(grpc, LoadKeys.ScanAround(key.Memory))
        : GetAsync(grpc, new RangeRequest { Key = key, Serializable = load.Operation == StoreCall.LocalGet });

    /// <summary>Multiplexes watches on one stream, as etcd's clients do.</summary>
    public async Task WatchAsync(int watchers, WatchedClients receiver, CancellationToken stop)
    {
        using GrpcChannel channel = GrpcChannel.ForAddress(target, new GrpcChannelOptions
        {
            HttpHandler = new SocketsHttpHandler { UseProxy = false, InitialHttp2StreamWindowSize = 4 << 20 },
            DisposeHttpClient = true,
            MaxReceiveMessageSize = null,
        });
        using var call = new Watch.WatchClient(channel).Watch(cancellationToken: stop);
        for (int i = 0; i < watchers; i++)
        {
            KeyRange range = receiver.NextRange();
            WatchCreateRequest create = new() { Key = Wrap(range.From), RangeEnd = Wrap(range.To) };
            await call.RequestStream.WriteAsync(new WatchRequest { CreateRequest = create }, stop);
        }

        while (await call.ResponseStream.MoveNext() && call.ResponseStream.Current is { Canceled: false } response)
        {
            if (response.Created)
            {
                receiver.OnStarted();
            }

            foreach (Event change in response.Events)
            {
                receiver.OnDelivered(change.Kv.Value.Span);
            }
        }
    }

    private async Task GetAsync(GrpcUnary grpc, RangeRequest request)
    {
        RangeResponse read = await RangeAsync(grpc, request);
        GrpcClients.Require(!load.MustFind || (read.Kvs is [var item] && item.Value.Length == load.ValueBytes));
    }

    private static async Task TxnAsync(GrpcUnary grpc, ByteString key, ByteString value)
    {
        Compare always = new() { Key = key, Target = Field.Mod, Result = Order.Less, ModRevision = long.MaxValue };
        TxnRequest request = new()
        {
            Compare = { always },
            Success =
            {
                new RequestOp { RequestRange = new() { Key = key } },
                new RequestOp { RequestPut = new() { Key = key, Value = value } },
                new RequestOp { RequestPut = new() { Key = Wrap(LoadKeys.PartnerOf(key.Span)), Value = value } },
            },
        };
        TxnResponse result = await grpc.CallAsync("etcdserverpb.KV/Txn", request, TxnResponse.Parser, default);
        GrpcClients.Require(result.Succeeded);
    }

    private static async Task ScanAsync(GrpcUnary grpc, KeyRange range)
    {
        RangeResponse page = await RangeAsync(grpc, new() { Key = Wrap(range.From), RangeEnd = Wrap(range.To) });
        GrpcClients.Require(page.Kvs.Count == LoadKeys.ScanKeys);
    }

    private static Task<RangeResponse> RangeAsync(GrpcUnary grpc, RangeRequest request) =>
        grpc.CallAsync("etcdserverpb.KV/Range", request, RangeResponse.Parser, default);

    private static ByteString Wrap(ReadOnlyMemory<byte> bytes) => UnsafeByteOperations.UnsafeWrap(bytes);
}
