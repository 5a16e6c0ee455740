using System.Globalization;
using Google.Protobuf;
using Replication.Load.Etcd.Api;
using Replication.Load.Measuring;
using Replication.Load.Systems;

namespace Replication.Load.Etcd;

/// <summary>Loads either system through the etcd API of its leader. Its transaction is a Kubernetes update.</summary>
internal sealed class EtcdEndpoint(ILoadedSystem servers, Func<Task<Uri>> leader, LoadOptions options) : ILoadedSystem
{
    private static readonly TimeSpan Patience = TimeSpan.FromMinutes(2);
    private static readonly ByteString OtherKey = ByteString.CopyFromUtf8("other");
    private readonly long[] _revisions = new long[options.PutKeys];

    public string Name => servers.Name.Split('@')[0].ToLowerInvariant();

    public string Description => servers.Description;

    public IReadOnlyList<StoreCall> Operations => [StoreCall.Put, StoreCall.Get, StoreCall.Txn];

    public Task StartAsync(string directory) => servers.StartAsync(directory);

    public ServerTimes Times() => servers.Times();

    public ValueTask DisposeAsync() => servers.DisposeAsync();

    public async Task PrepareAsync()
    {
        using GrpcUnary grpc = new(await leader(), Patience);
        CompactionRequest request = new() { Revision = (await AdvanceAsync(grpc)).Header.Revision, Physical = true };
        await grpc.CallAsync("etcdserverpb.KV/Compact", request, CompactionResponse.Parser, default);
    }

    public async Task<IClients> ConnectAsync(Workload load)
    {
        Uri target = await leader();
        EtcdCalls calls = new(load, target);
        return new GrpcClients([target], GrpcClients.ConnectionsOf(load.Clients, options.Connections),
            load.Operation == StoreCall.Txn ? UpdateAsync : calls.WriteAsync, calls.ReadAsync)
        {
            Batch = EtcdSystem.PutAllAsync,
        };
    }

    /// <summary>Reads the revisions that updates expect, which an API server has in its cache.</summary>
    public Task CacheRevisionsAsync() =>
        ListAsync("key", _revisions.Length, 10_000, item => _revisions[NumberOf(item.Key)] = item.ModRevision);

    /// <summary>Lists numbered keys at the first page's revision, and checks their order and each count.</summary>
    public async Task ListAsync(string prefix, int keys, int pageSize, Action<KeyValue>? onItem = null)
    {
        using GrpcUnary grpc = new(await leader(), Patience);
        RangeRequest request = new()
        {
            Key = ByteString.CopyFromUtf8(prefix),
            RangeEnd = ByteString.CopyFromUtf8($"{prefix}{keys:d8}"),
            Limit = pageSize,
        };
        for (int read = 0; read < keys;)
        {
            RangeResponse page = await grpc.CallAsync("etcdserverpb.KV/Range", request, RangeResponse.Parser, default);
            GrpcClients.Require(page.Count == keys - read && page.Kvs.Count == Math.Min(pageSize, page.Count));
            foreach (KeyValue item in page.Kvs)
            {
                GrpcClients.Require(NumberOf(item.Key) == read++);
                onItem?.Invoke(item);
            }

            GrpcClients.Require(page.More == (read < keys));
            request.Key = ByteString.CopyFrom([.. page.Kvs[^1].Key, 0]);
            if (request.Revision == 0)
            {
                // In a live cluster, later pages read a past revision.
                request.Revision = page.Header.Revision;
                await AdvanceAsync(grpc);
            }
        }
    }

    private static int NumberOf(ByteString key) => int.Parse(key.Span[^8..], CultureInfo.InvariantCulture);

    private static Task<PutResponse> AdvanceAsync(GrpcUnary grpc) =>
        grpc.CallAsync("etcdserverpb.KV/Put", new PutRequest { Key = OtherKey }, PutResponse.Parser, default);

    private async Task UpdateAsync(GrpcUnary grpc, int store, ByteString key, ByteString value)
    {
        Compare unchanged = new() { Key = key, Target = Field.Mod, ModRevision = _revisions[NumberOf(key)] };
        TxnRequest request = new()
        {
            Compare = { unchanged },
            Success = { new RequestOp { RequestPut = new() { Key = key, Value = value } } },
            Failure = { new RequestOp { RequestRange = new() { Key = key } } },
        };
        while (true)
        {
            TxnResponse result = await grpc.CallAsync("etcdserverpb.KV/Txn", request, TxnResponse.Parser, default);
            if (result.Succeeded)
            {
                _revisions[NumberOf(key)] = result.Header.Revision;
                return;
            }

            long current = ResponseOp.Parser.ParseFrom(result.Responses[0]).ResponseRange.Kvs[0].ModRevision;
            GrpcClients.Require(current > unchanged.ModRevision);
            unchanged.ModRevision = current;
        }
    }
}
