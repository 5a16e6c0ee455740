using Replication.Groups.Scheduling;

namespace Replication.Groups.Resources;

/// <summary>Makes a store or log wait before it applies entries, while too many others do so or the node's checkpoints
/// are behind. The entries wait in the write-ahead log, and their results do not change.</summary>
internal sealed class ApplyMemory(NodeMemory memory, MemoryClaim claim)
{
    /// <summary>What a batch is assumed to need for its entries and results, which are rarely both large.</summary>
    public const int BatchBytes = 4 << 20;

    private long _flushingBytes;

    public ApplyMemory(TurnContext turn, GroupSlot slot)
        : this(turn.Memory, new MemoryClaim(turn.Memory.Applying, turn.Home, slot.Wake))
    {
    }

    public bool IsWaiting => claim.IsWaiting;

    /// <summary>Begins to wait if checkpoints are behind. An executor applies for one group at a time, so that needs
    /// no other limit.</summary>
    public void BeforeInlineApply()
    {
        if (memory.AwaitsCheckpoints)
        {
            claim.TryGrow(BatchBytes);
        }
    }

    public bool TryStartBatch() => claim.TryGrow(BatchBytes);

    public void BatchFinished() => claim.Set(0);

    /// <summary>Ends a turn, after the group's unwritten rows were counted.</summary>
    public void Account(long batchBytes, long flushingBytes, bool isBatchLong = false)
    {
        // A checkpoint completes between batches, so nobody waits for one behind a batch that may need disk space.
        flushingBytes = isBatchLong ? 0 : flushingBytes;
        claim.Set(batchBytes);
        bool hasFreed = flushingBytes < _flushingBytes;
        memory.Flushing.Update(ref _flushingBytes, flushingBytes);
        if (hasFreed)
        {
            memory.Applying.Resume();
        }
    }

    public void Close()
    {
        claim.Close();
        Account(batchBytes: 0, flushingBytes: 0);
    }
}
