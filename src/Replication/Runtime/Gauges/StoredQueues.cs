using Replication.Kv.History;
using Replication.Kv.Shell;
using Replication.Patterns.Queues;
using Replication.Storage.Engine.Snapshots;

namespace Replication.Runtime;

/// <summary>Reads the queues in one replica of a store.</summary>
internal static class StoredQueues
{
    /// <summary>The limit of each count.</summary>
    public const int MaxCount = 100_000;

    /// <summary>Lists the queues, without counting delayed messages. It reads keys, and may wait for the disk.
    /// </summary>
    public static QueueSummary[] Read(LocalReplica replica, long now, CancellationToken stop) => replica.Read(
        0, (snapshot, _) => snapshot is EngineSnapshot { Metadata: StoreHead } state ? Read(state, now, stop) : []);

    private static QueueSummary[] Read(EngineSnapshot state, long now, CancellationToken stop)
    {
        // No read waits, so the task has completed.
        return [.. QueueSummary.ListAsync(ReadPage, now, countsDelayed: false).GetAwaiter().GetResult()];

        ValueTask<KeyValuePage> ReadPage(RangeQuery query)
        {
            IEnumerable<KeyValueItem> keys = ItemCursor.List(state, query, past: null, stop);
            return new(query.CountOnly
                ? new KeyValuePage { Items = [], Count = keys.Take(MaxCount).Count() }
                : new KeyValuePage { Items = [.. keys.Take(query.Limit)] });
        }
    }
}
