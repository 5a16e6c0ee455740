using Microsoft.Extensions.Logging;

namespace Replication.Diagnostics;

/// <summary>Log events about damaged replicas, 3680 to 3699.</summary>
internal static partial class RepairEvents
{
    [LoggerMessage(3680, LogLevel.Error,
        "Group {GroupName}: this replica is damaged, and neither serves nor leads until it is repaired. {Damage}")]
    public static partial void ReplicaDamaged(this ILogger logger, string groupName, string damage);

    [LoggerMessage(3681, LogLevel.Information,
        "Group {GroupName}: asking node {PeerId} for its state at entry {Index} or later, to repair this replica.")]
    public static partial void RepairRequested(this ILogger logger, string groupName, int peerId, long index);

    [LoggerMessage(3682, LogLevel.Warning,
        "Group {GroupName}: this replica is still damaged, and its log holds {LogBytes} bytes. {Obstacle} {Damage}")]
    public static partial void StillDamaged(
        this ILogger logger, string groupName, long logBytes, string obstacle, string damage);

    [LoggerMessage(3683, LogLevel.Information, "Group {GroupName}: this replica is repaired, at entry {Index}.")]
    public static partial void ReplicaRepaired(this ILogger logger, string groupName, long index);

    [LoggerMessage(3684, LogLevel.Error,
        "Group {GroupName}: the log of this damaged replica has reached {LogBytes} bytes. It acknowledges no more "
        + "writes until it is repaired.")]
    public static partial void DamagedLogFull(this ILogger logger, string groupName, long logBytes);

    [LoggerMessage(3685, LogLevel.Warning,
        "Group {GroupName}: the manifest on disk was damaged, and was written again from memory. Check the disk.")]
    public static partial void ManifestRewritten(this ILogger logger, string groupName);

    [LoggerMessage(3686, LogLevel.Error,
        "The file '{File}' is damaged or missing. Keep the node running until it has repaired the file, because it may "
        + "not start with it. Check the disk.")]
    public static partial void FileDamaged(this ILogger logger, string file);

    [LoggerMessage(3687, LogLevel.Information, "The file '{File}' is repaired, or no longer needed.")]
    public static partial void FileRepaired(this ILogger logger, string file);

    [LoggerMessage(3688, LogLevel.Warning,
        "Cannot access {Problem} Work that needs the file waits, and reads of it fail. Check the permissions, the "
        + "open-file limit and the free memory. No restart is needed.")]
    public static partial void FileInaccessible(this ILogger logger, string problem);
}
