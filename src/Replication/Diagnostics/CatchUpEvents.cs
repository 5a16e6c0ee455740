using Microsoft.Extensions.Logging;

namespace Replication.Diagnostics;

/// <summary>Log events about members that lack the space to catch up, 3710 to 3729.</summary>
internal static partial class CatchUpEvents
{
    [LoggerMessage(3710, LogLevel.Information,
        "Group {GroupName}: allowing node {PeerId} to delete its tables, because it has no room for a second copy.")]
    public static partial void GrantingDrop(this ILogger logger, string groupName, int peerId);

    [LoggerMessage(3711, LogLevel.Warning,
        "Group {GroupName}: deleting {TableBytes} bytes of tables, with the leader's grant, to make room for a state "
        + "of {StateBytes} bytes. This replica neither serves nor leads until it has received that state.")]
    public static partial void DroppingTables(this ILogger logger, string groupName, long tableBytes, long stateBytes);
}
