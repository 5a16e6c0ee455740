using Microsoft.Extensions.Logging;

namespace Replication.Diagnostics;

/// <summary>Log lines of disks and logs: 3000 to 3999.</summary>
internal static partial class StorageEvents
{
    [LoggerMessage(3001, LogLevel.Information, "Group {GroupName}: checkpoint at {Index} is durable.")]
    public static partial void CheckpointDurable(this ILogger logger, string groupName, long index);

    [LoggerMessage(3002, LogLevel.Information, "Group {GroupName}: log compacted up to {Index}; {Bytes} bytes "
        + "are kept.")]
    public static partial void LogCompacted(this ILogger logger, string groupName, long index, long bytes);

    [LoggerMessage(3003, LogLevel.Warning, "Group {GroupName}: the log holds {Bytes} bytes, more than "
        + "{BytesMax}: writes are rejected until a checkpoint later than entry {Checkpoint} is durable.")]
    public static partial void LogIsFull(this ILogger logger, string groupName, long bytes, long bytesMax,
        long checkpoint);

    [LoggerMessage(3004, LogLevel.Information,
        "Group {GroupName}: the log is below its size limit again: {Bytes} bytes.")]
    public static partial void LogHasRoom(this ILogger logger, string groupName, long bytes);

    [LoggerMessage(3005, LogLevel.Warning, "The disk has {FreeBytes} bytes left, less than the reserve of "
        + "{ReserveBytes} (DiskReserveBytes). As leader, this node accepts only deletes and hands over to a node with "
        + "space. Delete keys, trim logs or add disk space.")]
    public static partial void DiskIsFull(this ILogger logger, long freeBytes, long reserveBytes);

    [LoggerMessage(3006, LogLevel.Information, "The disk has enough free space again: {FreeBytes} bytes.")]
    public static partial void DiskHasRoom(this ILogger logger, long freeBytes);

    [LoggerMessage(3007, LogLevel.Warning,
        "Truncated {File} at offset {Offset}, discarding up to {Bytes} bytes of an unacknowledged write.")]
    public static partial void TornTailCut(this ILogger logger, string file, long offset, long bytes);

    [LoggerMessage(3008, LogLevel.Warning,
        "The disk has completed none of {Batches} writes for {Milliseconds} ms. This node transfers leadership to "
        + "nodes with responsive disks. Check the disk.")]
    public static partial void DiskFinishesNothing(this ILogger logger, int batches, long milliseconds);

    [LoggerMessage(3009, LogLevel.Warning,
        "The cluster was recovered from the loss of a majority: node {NodeId} is the only voter of every group, in "
        + "incarnation {Incarnation}. Add new nodes to restore redundancy.")]
    public static partial void OnlyVoter(this ILogger logger, int nodeId, int incarnation);

    [LoggerMessage(3010, LogLevel.Error, "The disk has {FreeBytes} bytes left, less than the floor of {FloorBytes} (a "
        + "quarter of DiskReserveBytes). This node stores no further writes or deletes. Add disk space.")]
    public static partial void DiskIsExhausted(this ILogger logger, long freeBytes, long floorBytes);

    [LoggerMessage(3011, LogLevel.Warning, "Group {GroupName}: new keys are rejected. Its keys take {IndexBytes} bytes "
        + "of memory, and the quota of node {NodeId} allows {AllowedBytes}. Delete keys, trim logs, or give that node "
        + "more memory (MemoryLimitBytes). Only custom engines have this quota.")]
    public static partial void MemoryIsFull(
        this ILogger logger, string groupName, long indexBytes, long allowedBytes, int nodeId);

    [LoggerMessage(3012, LogLevel.Information, "The memory limit is {LimitBytes} bytes: up to {CacheBytes} for the "
        + "block cache.")]
    public static partial void MemoryLimitIs(this ILogger logger, long limitBytes, long cacheBytes);

    [LoggerMessage(3013, LogLevel.Information, "Group {GroupName}: new keys are accepted again.")]
    public static partial void MemoryIsAvailable(this ILogger logger, string groupName);

    [LoggerMessage(3015, LogLevel.Warning, "Group {GroupName} has a newer format and ignores node {NodeId}, which "
        + "runs an older release or cannot be reached. Upgrade or remove that node.")]
    public static partial void OldMemberIgnored(this ILogger logger, string groupName, int nodeId);

    [LoggerMessage(3016, LogLevel.Information, "Group {GroupName} is being upgraded to format {Format}. Releases "
        + "without that format can no longer open this group.")]
    public static partial void UpgradingFormat(this ILogger logger, string groupName, int format);
}
