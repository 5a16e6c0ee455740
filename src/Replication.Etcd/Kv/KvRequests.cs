using Google.Protobuf;
using Google.Protobuf.Collections;
using Grpc.Core;
using Replication.Etcd.Calls;
using Replication.Etcd.Protocol;
using Replication.Kv.EtcdMode;
using static Replication.Etcd.Protocol.Compare.Types;

namespace Replication.Etcd.Kv;

/// <summary>Validates requests in the order in which etcd does, and converts them without copying bytes.</summary>
internal static class KvRequests
{
    public static EtcdRange Of(RangeRequest request) => new(KeysOf(request.Key, request.RangeEnd))
    {
        Revision = request.Revision,
        Limit = request.Limit,
        SortBy = (uint)request.SortTarget <= (uint)EtcdSortTarget.Value
            ? (EtcdSortTarget)request.SortTarget
            : throw EtcdErrors.InvalidSortOption(),
        Order = (uint)request.SortOrder <= (uint)EtcdSortOrder.Descending
            ? (EtcdSortOrder)request.SortOrder
            : throw EtcdErrors.InvalidSortOption(),
        KeysOnly = request.KeysOnly,
        CountOnly = request.CountOnly,
        IsSerializable = request.Serializable,
        Modified = new(request.MinModRevision, request.MaxModRevision),
        Created = new(request.MinCreateRevision, request.MaxCreateRevision),
    };

    public static EtcdPut Of(PutRequest request) => request switch
    {
        { Key.IsEmpty: true } => throw EtcdErrors.EmptyKey(),
        { IgnoreValue: true, Value.IsEmpty: false } => throw EtcdErrors.ValueProvided(),
        { IgnoreLease: true, Lease: not 0 } => throw EtcdErrors.LeaseProvided(),
        _ => new(request.Key.Memory, request.Value.Memory)
        {
            Lease = request.Lease,
            ReturnsPrevious = request.PrevKv,
            KeepsValue = request.IgnoreValue,
            KeepsLease = request.IgnoreLease,
        },
    };

    public static EtcdDelete Of(DeleteRangeRequest request) =>
        new(KeysOf(request.Key, request.RangeEnd)) { ReturnsPrevious = request.PrevKv };

    /// <summary>Converts a transaction. Its longest list counts against the limit, and nested ones get the rest.
    /// </summary>
    public static EtcdTransaction Of(TxnRequest request, int maxOperations)
    {
        int left =
            maxOperations - Math.Max(request.Compare.Count, Math.Max(request.Success.Count, request.Failure.Count));
        if (left < 0)
        {
            throw EtcdErrors.TooManyOperations();
        }

        var conditions = new EtcdCondition[request.Compare.Count];
        for (int i = 0; i < conditions.Length; i++)
        {
            conditions[i] = Of(request.Compare[i]);
        }

        return new(conditions, Of(request.Success, left), Of(request.Failure, left));
    }

    private static EtcdOperation[] Of(RepeatedField<RequestOp> branch, int maxOperations)
    {
        var operations = new EtcdOperation[branch.Count];
        for (int i = 0; i < operations.Length; i++)
        {
            operations[i] = branch[i] switch
            {
                { RequestPut: { } put } => Of(put),
                { RequestRange: { } range } => Of(range),
                { RequestDeleteRange: { } delete } => Of(delete),
                { RequestTxn: { } nested } => Of(nested, maxOperations),

                // This is etcd's error for an empty operation.
                _ => throw EtcdErrors.KeyNotFound(),
            };
        }

        return operations;
    }

    private static EtcdCondition Of(Compare compare)
    {
        EtcdKeys keys = KeysOf(compare.Key, compare.RangeEnd);
        TxnComparison comparison = compare.Result switch
        {
            CompareResult.Equal => TxnComparison.Equal,
            CompareResult.NotEqual => TxnComparison.NotEqual,
            CompareResult.Less => TxnComparison.Less,
            CompareResult.Greater => TxnComparison.Greater,
            _ => throw EtcdErrors.Of(StatusCode.InvalidArgument, $"compare result {compare.Result} is unknown"),
        };
        return compare.Target switch
        {
            CompareTarget.Version => new(keys, TxnTarget.ChangeCount, comparison, compare.Version),
            CompareTarget.Create => new(keys, TxnTarget.CreateRevision, comparison, compare.CreateRevision),
            CompareTarget.Mod => new(keys, TxnTarget.ModRevision, comparison, compare.ModRevision),
            CompareTarget.Lease => new(keys, TxnTarget.Lease, comparison, compare.Lease),
            CompareTarget.Value => new(keys, TxnTarget.Value, comparison, 0, compare.Value.Memory),
            _ => throw EtcdErrors.Of(StatusCode.InvalidArgument, $"compare target {compare.Target} is unknown"),
        };
    }

    private static EtcdKeys KeysOf(ByteString key, ByteString end) =>
        key.IsEmpty ? throw EtcdErrors.EmptyKey() : new(key.Memory, end.Memory);
}
