using Replication.Kv.History;

namespace Replication;

/// <summary>A point in the history of a store. All zero if the store has no revisions.</summary>
/// <param name="StoreId">A hash of the store's name.</param>
/// <param name="HistoryId">Identifies the history. It changes when writes may have been lost, as after a quorum
/// recovery.</param>
/// <param name="Revision">The revision. Each request that changes data takes the next one.</param>
/// <param name="Timestamp">A log time at which the store was at this revision.</param>
public readonly record struct StorePosition(long StoreId, long HistoryId, long Revision, HybridTimestamp Timestamp)
{
    /// <summary>Gets the epoch of the history. It starts at 1 and rises with each new history id.</summary>
    public int Epoch => HistoryIds.EpochOf(HistoryId);
}
