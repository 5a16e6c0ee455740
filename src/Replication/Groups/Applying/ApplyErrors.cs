using Microsoft.Extensions.Logging;

namespace Replication.Groups.Applying;

/// <summary>Explains why an entry was not applied.</summary>
internal static partial class ApplyErrors
{
    public static ReplicationException Of(string group, LogId entry, Exception error) => new(
        error.GetBaseException() is OutOfMemoryException
            ? $"Group {group}: the process ran out of memory while it applied entry {entry}. Nothing acknowledged "
                + "is lost. Restart the node. If this repeats, give the process more memory, or set MemoryLimitBytes "
                + "to what the rest of the application leaves free."
            : $"Group {group}: the state machine threw at entry {entry}. Every replica will fail at this entry "
                + $"until the state machine is fixed: {error.Message} Keep the data, and deploy to every node an "
                + "Apply that rejects this command without throwing.",
        error);

    [LoggerMessage(3630, LogLevel.Warning, "Group {GroupName}: a committed write needs at least {MissingBytes} more "
        + "bytes of disk space. The group's requests wait on this node. Add space; no restart is needed.")]
    public static partial void ApplyNeedsSpace(this ILogger logger, string groupName, long missingBytes);

    [LoggerMessage(3631, LogLevel.Error, "Group {GroupName}: the state machine threw while it wrote a snapshot. "
        + "Nothing is lost, and the next attempt is in {Seconds} s. Until one succeeds, the group's log grows, and at "
        + "LogBytesMax the group rejects writes. Fix CaptureSnapshot or WriteTo.")]
    public static partial void SnapshotThrew(this ILogger logger, string groupName, double seconds, Exception error);
}
