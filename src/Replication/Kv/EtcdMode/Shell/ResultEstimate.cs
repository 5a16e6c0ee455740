using Replication.Kv.Shell;
using Replication.Storage.Engine;
using Replication.Storage.Engine.Snapshots;

namespace Replication.Kv.EtcdMode.Shell;

/// <summary>Predicts the keys that an operation returns from this node's current rows, without loading large values.
/// </summary>
internal struct ResultEstimate(EngineSnapshot state, long maxBytes)
{
    private long _rowsLeft = maxBytes / KeyValuePage.ItemOverheadBytes;

    /// <summary>Estimates the larger branch, and stops counting near a limit. May read the disk.</summary>
    public static ResultSize Of(LocalReplica replica, EtcdOperation operation, long maxBytes) => replica.Read(
        (operation, maxBytes),
        static (state, call) => new ResultEstimate((EngineSnapshot)state, call.maxBytes).Of(call.operation));

    /// <summary>Tells whether a read returns at least the estimate, which ignores conditions, order and history.
    /// </summary>
    public static bool IsLowerBound(EtcdOperation read) => !read.Any(0, static (part, _) => part
        is EtcdTransaction { Else.Length: > 0 } or EtcdTransaction { Conditions.Length: > 0 }
        or EtcdRange { Revision: > 0 } or EtcdRange { Limit: > 0, SortBy: not EtcdSortTarget.Key });

    public static bool ReturnsKeys(EtcdOperation operation) => operation.Any(0, static (part, _) => part
        is EtcdRange { CountOnly: false } or EtcdPut { ReturnsPrevious: true } or EtcdDelete { ReturnsPrevious: true });

    private static ResultSize SizeOf(in Row row, bool keysOnly) =>
        new(row.Key.Length + (keysOnly ? 0 : row.ValueBytes) + KeyValuePage.ItemOverheadBytes, 1);

    private static ResultSize Larger(ResultSize left, ResultSize right) =>
        new(Math.Max(left.Bytes, right.Bytes), Math.Max(left.Items, right.Items));

    private ResultSize Of(EtcdOperation operation) => operation switch
    {
        EtcdTransaction transaction => Larger(OfBranch(transaction.Then), OfBranch(transaction.Else)),
        EtcdRange { CountOnly: false } range => OfRange(range),
        EtcdPut { ReturnsPrevious: true } put => OfRange(new(new EtcdKeys(put.Key))),
        EtcdDelete { ReturnsPrevious: true } delete => OfRange(new(delete.Keys)),
        _ => default,
    };

    private ResultSize OfBranch(EtcdOperation[] branch)
    {
        ResultSize size = default;
        for (int i = 0; i < branch.Length && size.Bytes <= maxBytes && _rowsLeft > 0; i++)
        {
            size += Of(branch[i]);
        }

        return size;
    }

    private ResultSize OfRange(EtcdRange range)
    {
        if (range.Keys.IsSingle)
        {
            return state.Find(KeySpace.User, range.Keys.Key.Span) is { } found
                && range.Matches(KeyValueItem.Of(found, default)) ? SizeOf(found, range.KeysOnly) : default;
        }

        (KeyRange keys, bool reverse) = (range.Keys.Range, range.Order == EtcdSortOrder.Descending);
        ResultSize size = default;
        foreach (Row row in range.Keys.IsEmpty ? [] : state.Rows(KeySpace.User, keys.From, keys.To, reverse))
        {
            size += range.Matches(KeyValueItem.Of(row, default)) ? SizeOf(row, range.KeysOnly) : default;
            _rowsLeft--;
            if (_rowsLeft <= 0 || size.Bytes > maxBytes || (range.Limit > 0 && size.Items == range.Limit))
            {
                break;
            }
        }

        return size;
    }
}
