using System.Runtime.CompilerServices;
using Etcdserverpb;
using Google.Protobuf;
using Grpc.Core;
using Grpc.Net.Client;
using Mvccpb;
using Replication.SystemTests.Etcd;
using static Etcdserverpb.Compare.Types;

namespace Replication.SystemTests.Differential;

/// <summary>Runs an etcd process, and translates this store's requests and results to and from its API.</summary>
internal sealed class EtcdOracle : IDisposable
{
    private readonly RealEtcd _etcd = new();
    private readonly GrpcChannel _channel;
    private readonly KV.KVClient _kv;

    public EtcdOracle()
    {
        _channel =
            GrpcChannel.ForAddress(_etcd.Url, new() { HttpHandler = new SocketsHttpHandler { UseProxy = false } });
        _kv = new(_channel);
    }

    public async Task<TransactionResult> CommitAsync(KeyValueTransaction transaction)
    {
        TxnResponse response = await _kv.TxnAsync(new()
        {
            Compare = { transaction.Conditions.Select(ToEtcd) },
            Success = { transaction.ThenOperations.Select(ToEtcd) },
            Failure = { transaction.ElseOperations.Select(ToEtcd) },
        });
        return new()
        {
            Succeeded = response.Succeeded,
            Position = new() { Revision = response.Header.Revision },
            Results = [.. response.Responses.Select(result => result.ResponseRange is { } range
                ? FromEtcd(range)
                : new() { Count = result.ResponseDeleteRange?.Deleted ?? 0 })],
        };
    }

    public async Task<TxnOperationResult> ReadAsync(RangeQuery query, long revision) =>
        FromEtcd(await _kv.RangeAsync(ToEtcd(query, revision)));

    public async Task CompactAsync(long revision) =>
        await _kv.CompactAsync(new() { Revision = revision, Physical = true });

    public async Task GrantAsync(LeaseInfo lease) =>
        await new Lease.LeaseClient(_channel)
            .LeaseGrantAsync(new() { ID = lease.Id, TTL = (long)lease.Ttl.TotalSeconds });

    public async Task RevokeAsync(long id) => await new Lease.LeaseClient(_channel).LeaseRevokeAsync(new() { ID = id });

    public async IAsyncEnumerable<ChangeBatch> WatchAsync(
        ChangeQuery query, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        using AsyncDuplexStreamingCall<WatchRequest, WatchResponse> call =
            new Watch.WatchClient(_channel).Watch(cancellationToken: cancellationToken);
        WatchCreateRequest create = new()
        {
            Key = Bound(query.Range.From),
            RangeEnd = Bound(query.Range.To),
            StartRevision = query.FromRevision,
            PrevKv = query.IncludePrevious,
        };
        await call.RequestStream.WriteAsync(new() { CreateRequest = create }, cancellationToken);
        await foreach (WatchResponse response in call.ResponseStream.ReadAllAsync(cancellationToken))
        {
            if (response.CompactRevision > 0)
            {
                throw new KeyValueStoreException(StoreError.Compacted, "etcd canceled the watch.")
                {
                    AvailableRevision = response.CompactRevision,
                };
            }

            yield return new() { Changes = [.. response.Events.Select(FromEtcd)] };
        }
    }

    /// <summary>Gets the store error that an exception of either system stands for.</summary>
    public static StoreError? ErrorOf(Exception error) => error switch
    {
        KeyValueStoreException refusal => refusal.Error,
        RpcException when error.Message.Contains("has been compacted") => StoreError.Compacted,
        RpcException when error.Message.Contains("future revision") => StoreError.FutureRevision,
        RpcException when error.Message.Contains("lease not found") => StoreError.LeaseNotFound,
        _ => null,
    };

    public void Dispose()
    {
        _channel.Dispose();
        _etcd.Dispose();
    }

    private static ByteString Bytes(ReadOnlyMemory<byte> bytes) => ByteString.CopyFrom(bytes.Span);

    private static ByteString Bound(ReadOnlyMemory<byte> key) => Bytes(key.IsEmpty ? new byte[1] : key);

    private static Compare ToEtcd(TxnCondition condition)
    {
        Compare compare = condition.Target switch
        {
            TxnTarget.Value => new() { Target = CompareTarget.Value, Value = Bytes(condition.Bytes) },
            TxnTarget.ModRevision => new() { Target = CompareTarget.Mod, ModRevision = condition.Number },
            TxnTarget.CreateRevision => new() { Target = CompareTarget.Create, CreateRevision = condition.Number },
            TxnTarget.ChangeCount => new() { Target = CompareTarget.Version, Version = condition.Number },
            _ => new() { Target = CompareTarget.Lease, Lease = condition.Number },
        };
        (compare.Key, compare.Result) = (Bytes(condition.Key), Enum.Parse<CompareResult>($"{condition.Comparison}"));
        return compare;
    }

    private static RequestOp ToEtcd(TxnOperation operation) => operation switch
    {
        { Kind: TxnOperationKind.Get } => new() { RequestRange = new() { Key = Bytes(operation.Key) } },
        { Kind: TxnOperationKind.GetRange, Query: { } query } => new() { RequestRange = ToEtcd(query, 0) },
        { Kind: TxnOperationKind.Delete } => new() { RequestDeleteRange = new() { Key = Bytes(operation.Key) } },
        { Kind: TxnOperationKind.DeleteRange, Query.Range: var range } =>
            new() { RequestDeleteRange = new() { Key = Bound(range.From), RangeEnd = Bound(range.To) } },
        _ => new()
        {
            RequestPut =
                new() { Key = Bytes(operation.Key), Value = Bytes(operation.Value), Lease = operation.LeaseId },
        },
    };

    private static RangeRequest ToEtcd(RangeQuery query, long revision) => new()
    {
        Key = Bound(query.Range.From),
        RangeEnd = Bound(query.Range.To),
        Revision = revision,
        Limit = query.CountOnly ? 0 : query.Limit,
        KeysOnly = query.KeysOnly,
        CountOnly = query.CountOnly,
        SortOrder = query.Reverse ? RangeRequest.Types.SortOrder.Descend : RangeRequest.Types.SortOrder.None,
    };

    private static TxnOperationResult FromEtcd(RangeResponse range) => new()
    {
        Items = [.. range.Kvs.Select(FromEtcd)],
        HasMore = range.More,
        Count = range.More ? range.Kvs.Count : range.Count, // etcd also counts the keys beyond the limit.
    };

    private static KeyValueChange FromEtcd(Event change) => new()
    {
        IsDelete = change.Type == Event.Types.EventType.Delete,
        Item = FromEtcd(change.Kv),
        Previous = change.PrevKv is { } previous ? FromEtcd(previous) : null,
    };

    private static KeyValueItem FromEtcd(KeyValue item) => new()
    {
        Key = item.Key.Memory,
        Value = item.Value.Memory,
        CreateRevision = item.CreateRevision,
        ModRevision = item.ModRevision,
        ChangeCount = item.Version,
        LeaseId = item.Lease,
    };
}
