using Microsoft.Extensions.Logging;

namespace Replication.Diagnostics;

/// <summary>Log lines of snapshots on their way between members: 1040 to 1049 and 3660 to 3679.</summary>
internal static partial class SnapshotEvents
{
    [LoggerMessage(1040, LogLevel.Information, "Group {GroupName}: a snapshot up to entry {Index} with {Bytes} bytes "
        + "is ready for members that are behind.")]
    public static partial void SnapshotOffered(this ILogger logger, string groupName, long index, long bytes);

    [LoggerMessage(1041, LogLevel.Warning,
        "Group {GroupName}: member {Follower} needs a snapshot, but has not responded recently.")]
    public static partial void SnapshotFollowerLost(this ILogger logger, string groupName, int follower);

    [LoggerMessage(1042, LogLevel.Information, "Group {GroupName}: takes a snapshot up to entry {Index} with {Bytes} "
        + "bytes from member {Leader}.")]
    public static partial void SnapshotBegins(this ILogger logger, string groupName, long index, long bytes,
        int leader);

    [LoggerMessage(1043, LogLevel.Information,
        "Group {GroupName}: the snapshot up to entry {Index} with {Bytes} bytes was received.")]
    public static partial void SnapshotReceived(this ILogger logger, string groupName, long index, long bytes);

    [LoggerMessage(1044, LogLevel.Warning,
        "Group {GroupName}: not enough disk space for a snapshot of {Bytes} bytes. Installing it needs twice that "
        + "size, and {Reserve} bytes must stay free. Add disk space.")]
    public static partial void SnapshotHasNoRoom(this ILogger logger, string groupName, long bytes, long reserve);

    [LoggerMessage(1045, LogLevel.Warning,
        "Group {GroupName}: the received snapshot up to entry {Index} is damaged and will be requested again: "
        + "{Damage}")]
    public static partial void SnapshotDamaged(this ILogger logger, string groupName, long index, string damage);

    [LoggerMessage(1046, LogLevel.Warning,
        "Group {GroupName}: the snapshot chunk at offset {Offset} was corrupted in transit and will be requested "
        + "again.")]
    public static partial void SnapshotChunkDamaged(this ILogger logger, string groupName, long offset);

    [LoggerMessage(1047, LogLevel.Information, "Group {GroupName}: the state is that of a snapshot now, up to entry "
        + "{Index}.")]
    public static partial void SnapshotInstalled(this ILogger logger, string groupName, long index);

    [LoggerMessage(1048, LogLevel.Warning,
        "Group {GroupName}: a member needs a snapshot that does not fit on this disk: {Reserve} bytes must stay free. "
        + "Free some space, or transfer leadership to a node with more.")]
    public static partial void SnapshotNotWritten(this ILogger logger, string groupName, long reserve);

    [LoggerMessage(3660, LogLevel.Information,
        "Group {GroupName}: copying {Bytes} bytes of table files. {KeptBytes} bytes were received earlier.")]
    public static partial void ShipmentPlanned(this ILogger logger, string groupName, long bytes, long keptBytes);

    [LoggerMessage(3661, LogLevel.Warning,
        "Group {GroupName}: not enough disk space for a snapshot of {Bytes} bytes, because {Reserve} bytes must stay "
        + "free. Add disk space.")]
    public static partial void ShipmentHasNoRoom(this ILogger logger, string groupName, long bytes, long reserve);
}
