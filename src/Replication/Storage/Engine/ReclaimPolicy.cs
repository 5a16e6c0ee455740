using Replication.Primitives;
using Replication.Storage.Engine.Checkpoints;
using Replication.Storage.Engine.Values;
using Replication.Storage.Records;

namespace Replication.Storage.Engine;

/// <summary>Decides whether an extra checkpoint would free disk space. For the engine's owner.</summary>
internal sealed class ReclaimPolicy(IRecordLog log, long segmentBytes)
{
    private long _liveBytesAtCheckpoint;
    private long _lastBatchBytes;

    /// <summary>Notes the live bytes at a checkpoint, and how many of them it wrote.</summary>
    public void Checkpointed(long liveBytes, long batchBytes) =>
        (_liveBytesAtCheckpoint, _lastBatchBytes) = (liveBytes, batchBytes);

    /// <summary>Gets whether a checkpoint fits on the disk, and would truncate, compact or prune.</summary>
    public bool IsCheckpointUseful(ValueLedger ledger, VersionWindow window, Checkpoint last, HybridTimestamp now)
    {
        RecordBatch pending = ledger.Pending;
        if (DiskSpace.NeededFor(pending.RecordBytes, pending.Records) >= ledger.Space.FreeBytes)
        {
            return false;
        }

        // Steady overwrites free about as much as they write, and their regular checkpoints are enough.
        long slack = ledger.Space.IsLow ? 0 : 2 * (_lastBatchBytes + pending.LiveBytes);
        long firstNeeded = ledger.FirstNeeded ?? last.EndAddress;
        bool canTruncate = firstNeeded - (firstNeeded % segmentBytes) - log.BeginAddress > slack;
        bool canCompact = ledger.CanCompact && ledger.TotalBytes - ledger.LiveBytes > slack;
        bool canPrune = window.RetainedBytes >= segmentBytes && window.CanPrune(now);

        // Large deletes may mean that the disk has filled up since it was measured. A checkpoint measures again.
        bool hasShrunk = _liveBytesAtCheckpoint - ledger.LiveBytes - pending.LiveBytes >= segmentBytes;
        return canTruncate || canCompact || canPrune || hasShrunk;
    }
}
