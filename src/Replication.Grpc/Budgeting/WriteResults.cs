using Google.Protobuf.Collections;
using Replication.Groups.Resources;
using Replication.Grpc.Api;
using Replication.Grpc.Api.V1;
using Replication.Kv.Machine;
using Replication.Kv.Shell;

namespace Replication.Grpc.Budgeting;

/// <summary>Estimates the result of a batch or transaction that reads. It cannot run twice, so it reserves first.
/// </summary>
internal static class WriteResults
{
    private const int MaxCost = 2 * KeyValueFormat.ResultBytesMax;

    // Bounds the number of writes whose keys can grow between the estimate and their turn.
    private const int MinCost = 48 << 10;

    public static bool HasReads(object? request) => request is TxnRequest txn
        ? Contains(txn.Then, IsRead) || Contains(txn.Otherwise, IsRead)
        : BatchOf(request) is { } batch && Contains(batch.Operations, IsRead);

    /// <summary>Gets what to reserve: the largest result while memory is plentiful, and else what the same reads
    /// return on this node now.</summary>
    public static async ValueTask<long> EstimateAsync(
        object request, MemoryReservation memory, PortMemory? port)
    {
        MemoryLane lane = memory.Budget.LaneOf(memory.Use, MaxCost)!;
        if (lane.UsedBytes + MaxCost <= lane.LimitBytes / 4 && memory.TryResize(MaxCost))
        {
            return MaxCost;
        }

        if (port?.FindStore((request as TxnRequest)?.Group ?? BatchOf(request)!.Group) is not { } store)
        {
            // The node that executes it bounds the results in flight. They only accumulate here for slow readers.
            return lane.UsedBytes > lane.LimitBytes ? MaxCost : MinCost;
        }

        // A disk read must not occupy a socket thread.
        await Task.CompletedTask.ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
        try
        {
            return Math.Max(MinCost, store.Replica.Read(request, (snapshot, write) =>
                Measure(new(store.Replica, snapshot, new(Replication.ReadLevel.Eventual, null)), write)));
        }
        catch (Exception e) when (e is ReplicationException or ObjectDisposedException or ArgumentException)
        {
            // The write reports what is wrong with it or with the store.
            return MinCost;
        }
    }

    private static long Measure(StoreView view, object request)
    {
        if (request is TxnRequest txn)
        {
            return Math.Max(Measure(view, txn.Then), Measure(view, txn.Otherwise));
        }

        return Measure(view, BatchOf(request)!.Operations.Select(operation =>
            IsRead(operation) ? new TxnOp { Get = operation.Key } : new() { Put = new() { Value = operation.Value } }));
    }

    private static long Measure(StoreView view, IEnumerable<TxnOp> operations)
    {
        (long bytes, long items, long written) = (0, 0, 0);
        foreach (TxnOp operation in operations)
        {
            // A read may return what the operations before it have written.
            written += (operation.Put?.Value ?? operation.PutUntil?.Value)?.Length ?? 0;
            bytes += IsRead(operation) ? written : 0;
            IEnumerable<int> sizes = operation.HasGet ? [view.Get(operation.Get.Memory).Value.Length]
                : operation.GetRange?.ToStore() is { CountOnly: false } query
                    ? view.Scan(query, default).Take(query.Limit).Select(item => item.Key.Length + item.Value.Length)
                    : [];
            foreach (int size in sizes)
            {
                (bytes, items) = (bytes + size + KeyValuePage.ItemOverheadBytes, items + 1);
                if (bytes >= KeyValueFormat.ResultBytesMax)
                {
                    return MaxCost + (items * ResponseCosts.ItemBytes);
                }
            }
        }

        return Math.Min(2 * bytes, MaxCost) + (items * ResponseCosts.ItemBytes);
    }

    private static BatchRequest? BatchOf(object? request) =>
        request as BatchRequest ?? (request as CommitBatchRequest)?.Batch;

    private static bool IsRead(TxnOp operation) => operation.HasGet || operation.GetRange is not null;

    private static bool IsRead(Operation operation) => operation.Kind == Operation.Types.Kind.Get;

    // The enumerator of a repeated field allocates.
    private static bool Contains<T>(RepeatedField<T> items, Func<T, bool> matches)
    {
        for (int i = 0; i < items.Count; i++)
        {
            if (matches(items[i]))
            {
                return true;
            }
        }

        return false;
    }
}
