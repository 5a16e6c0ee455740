namespace Replication.Storage.Engine.Checkpoints;

/// <summary>What a store has applied since its last checkpoint began.</summary>
/// <param name="Writes">How often a user key was written.</param>
/// <param name="RowBytes">The size of the memtables without the history.</param>
/// <param name="HistoryBytes">The history in memory.</param>
/// <param name="FlushedBytes">The history that is already in segments.</param>
/// <param name="ReadBytes">The cost of reading the replaced rows in a replay, in memtable bytes.</param>
internal readonly record struct UnflushedWrites(
    long Writes, long RowBytes, long HistoryBytes, long FlushedBytes, long ReadBytes)
{
    private const int MaxWrites = 128 << 10;

    // An overwrite adds twice its row. A delete of a large value adds far more, and a replay must read that value.
    private const int MaxHistoryPerRowByte = 3;

    /// <summary>Tells whether flushing only the history should replace a checkpoint that is due. It must free enough
    /// memory, and the replay that it prolongs must be cheap.</summary>
    /// <param name="limitBytes">The size of the memtables at which a checkpoint is due.</param>
    /// <param name="minFileBytes">The smallest segment worth writing.</param>
    public bool FavorsHistoryFlush(long limitBytes, long minFileBytes)
    {
        bool freesMemory = HistoryBytes >= Math.Max(limitBytes / 8, minFileBytes) && RowBytes <= limitBytes / 4 * 3;
        bool isReplayCheap = Writes <= MaxWrites && ReadBytes <= limitBytes / 4
            && HistoryBytes + FlushedBytes <= MaxHistoryPerRowByte * RowBytes;
        return freesMemory && isReplayCheap;
    }
}
