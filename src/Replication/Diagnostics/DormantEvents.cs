using Microsoft.Extensions.Logging;

namespace Replication.Diagnostics;

/// <summary>Log events about groups that a node keeps but cannot run.</summary>
internal static partial class DormantEvents
{
    [LoggerMessage(5730, LogLevel.Warning,
        "Group '{GroupName}' is dormant, because this application does not define it. The node keeps its data, but "
        + "does not serve it, vote in it or back it up. Deploy a version that defines the group, or delete this "
        + "replica with ReplicaHost.RemoveGroupAsync.")]
    public static partial void GroupIsDormant(this ILogger logger, string groupName);
}
