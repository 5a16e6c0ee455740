using Google.Protobuf;
using Replication.Grpc;
using Replication.Grpc.Api.V1;
using Replication.Load.Measuring;
using static Google.Protobuf.UnsafeByteOperations;

namespace Replication.Load.Systems;

/// <summary>The calls of a workload in plain gRPC, and its watches.</summary>
internal sealed class ReplicationCalls(StoreCall operation, string[] stores, Uri target, Kv.ReadConsistency consistency)
{
    private readonly ReadLevel _level = (ReadLevel)consistency.Level;

    private readonly ReadOptions? _options = operation switch
    {
        StoreCall.SessionGet => new() { SessionTokens = { $"{consistency.Token}" } },
        StoreCall.BoundedGet => new() { MaxStalenessMs = consistency.MaxStaleness.TotalMilliseconds },
        _ => null,
    };

    public Task WriteAsync(GrpcUnary grpc, int store, ByteString key, ByteString value) => operation == StoreCall.Txn
        ? TxnAsync(grpc, stores[store], key, value)
        : grpc.CallAsync(
            "replication.v1.KeyValue/Put", new PutRequest { Group = stores[store], Key = key, Value = value },
            WriteResponse.Parser, default);

    public Task ReadAsync(GrpcUnary grpc, int store, ByteString key) => operation == StoreCall.Scan
        ? ScanAsync(grpc, stores[store], LoadKeys.ScanAround(key.Memory))
        : grpc.CallAsync(
            "replication.v1.KeyValue/Get",
            new GetRequest { Group = stores[store], Key = key, Level = _level, Options = _options },
            GetResponse.Parser, default);

    /// <summary>Runs watches through one client, which multiplexes them on one stream.</summary>
    public async Task WatchAsync(int watchers, WatchedClients receiver, CancellationToken stop)
    {
        using ReplicationClient client =
            new(new() { Endpoints = { target }, DiscoverMembers = false, ConnectionsPerNode = 1 });
        RemoteKeyValueStore store = client.KeyValueStore(stores[0]);
        await Task.WhenAll(Enumerable.Range(0, watchers).Select(async _ =>
        {
            await using var batches = store.WatchAsync(new(LoadKeys.Written), stop).GetAsyncEnumerator(stop);
            await batches.MoveNextAsync();
            receiver.OnStarted();
            while (await batches.MoveNextAsync())
            {
                foreach (Kv.KeyValueChange change in batches.Current.Changes)
                {
                    receiver.OnDelivered(change.Item.Value.Span);
                }
            }
        }));
    }

    private static async Task TxnAsync(GrpcUnary grpc, string store, ByteString key, ByteString value)
    {
        TxnCompare always = new() { Key = key, Operator = TxnCompare.Types.Operator.Less, ModRevision = long.MaxValue };
        TxnRequest request = new()
        {
            Group = store,
            Conditions = { always },
            Then =
            {
                new TxnOp { Get = key },
                new TxnOp { Put = new() { Key = key, Value = value } },
                new TxnOp { Put = new() { Key = UnsafeWrap(LoadKeys.PartnerOf(key.Span)), Value = value } },
            },
        };
        TxnResponse result = await grpc.CallAsync("replication.v1.KeyValue/Txn", request, TxnResponse.Parser, default);
        GrpcClients.Require(result.Succeeded);
    }

    private static async Task ScanAsync(GrpcUnary grpc, string store, Kv.KeyRange range)
    {
        KeySelector keys = new() { Start = UnsafeWrap(range.From), End = UnsafeWrap(range.To) };
        ScanResponse page = await grpc.CallAsync(
            "replication.v1.KeyValue/Range", new RangeRequest { Group = store, Query = new() { Keys = keys } },
            ScanResponse.Parser, default);
        GrpcClients.Require(page.Items.Count == LoadKeys.ScanKeys);
    }
}
