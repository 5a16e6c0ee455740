using Google.Protobuf;
using Replication.Grpc.Api.V1;
using Replication.Load.Measuring;
using static Google.Protobuf.UnsafeByteOperations;

namespace Replication.Load.Systems;

using ReadLevel = Replication.Grpc.Api.V1.ReadLevel;

/// <summary>The calls of a workload in plain gRPC, and its watches.</summary>
internal sealed class ReplicationCalls(Workload load, string[] stores, Uri target, ReadConsistency consistency)
{
    private readonly ReadLevel _level = (ReadLevel)consistency.Level;

    private readonly ReadOptions? _options = load.Operation switch
    {
        StoreCall.SessionGet => new() { SessionTokens = { $"{consistency.Token}" } },
        StoreCall.BoundedGet => new() { MaxStalenessMs = consistency.MaxStaleness.TotalMilliseconds },
        _ => null,
    };

    public Task WriteAsync(GrpcUnary grpc, int store, ByteString key, ByteString value) =>
        load.Operation == StoreCall.Txn
        ? TxnAsync(grpc, stores[store], key, value)
        : grpc.CallAsync(
            "replication.v1.KeyValue/Put", new PutRequest { Group = stores[store], Key = key, Value = value },
            WriteResponse.Parser, default);

    public Task ReadAsync(GrpcUnary grpc, int store, ByteString key) => load.Operation == StoreCall.Scan
        ? ScanAsync(grpc, stores[store], LoadKeys.ScanAround(key.Memory))
        : GetAsync(grpc, new GetRequest { Group = stores[store], Key = key, Level = _level, Options = _options });

    /// <summary>Runs watches through one client, which multiplexes them on one stream.</summary>
    public async Task WatchAsync(int watchers, WatchedClients receiver, CancellationToken stop)
    {
        using ReplicationClient client =
            new(new() { Endpoints = { target }, DiscoverMembers = false, ConnectionsPerNode = 1 });
        RemoteKeyValueStore store = client.KeyValueStore(stores[0]);
        await await Task.WhenAny(Enumerable.Range(0, watchers).Select(async _ =>
        {
            await using var batches = store.WatchAsync(new(receiver.NextRange()), stop).GetAsyncEnumerator(stop);
            await batches.MoveNextAsync();
            receiver.OnStarted();
            while (await batches.MoveNextAsync())
            {
                foreach (Replication.KeyValueChange change in batches.Current.Changes)
                {
                    receiver.OnDelivered(change.Item.Value.Span);
                }
            }
        }));
    }

    private async Task GetAsync(GrpcUnary grpc, GetRequest request)
    {
        GetResponse read = await grpc.CallAsync("replication.v1.KeyValue/Get", request, GetResponse.Parser, default);
        GrpcClients.Require(!load.MustFind || read.Value.Length == load.ValueBytes);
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

    private static async Task ScanAsync(GrpcUnary grpc, string store, Replication.KeyRange range)
    {
        KeySelector keys = new() { Start = UnsafeWrap(range.From), End = UnsafeWrap(range.To) };
        ScanResponse page = await grpc.CallAsync(
            "replication.v1.KeyValue/Range", new RangeRequest { Group = store, Query = new() { Keys = keys } },
            ScanResponse.Parser, default);
        GrpcClients.Require(page.Items.Count == LoadKeys.ScanKeys);
    }
}
