using Microsoft.Extensions.Logging;

namespace Replication.Diagnostics;

/// <summary>Log events of links between clusters, 5000 to 5099.</summary>
internal static partial class LinkEvents
{
    [LoggerMessage(5001, LogLevel.Information, "Group {GroupName}: this cluster's role is {Role} in epoch {Epoch}.")]
    public static partial void GeoRoleIs(this ILogger logger, string groupName, string role, long epoch);

    [LoggerMessage(5002, LogLevel.Warning, "Group {GroupName}: a link operation failed. {Reason}")]
    public static partial void LinkFails(this ILogger logger, string groupName, string reason);

    [LoggerMessage(5003, LogLevel.Information, "Group {GroupName}: link {Link} is copying a snapshot.")]
    public static partial void LinkSeeds(this ILogger logger, string groupName, string link);

    [LoggerMessage(5010, LogLevel.Information, "This cluster's role is {Role} in epoch {Epoch}.")]
    public static partial void ClusterRoleIs(this ILogger logger, string role, long epoch);

    [LoggerMessage(5011, LogLevel.Warning, "The standby cluster needs attention. {Reason}")]
    public static partial void StandbyFails(this ILogger logger, string reason);

    [LoggerMessage(5012, LogLevel.Information, "This cluster's arbiter is {Arbiter}.")]
    public static partial void ClusterArbiterIs(this ILogger logger, string arbiter);

    [LoggerMessage(5015, LogLevel.Information,
        "The primary no longer has {StoreName}. This cluster keeps its copy, which 'standby status' lists.")]
    public static partial void CopyKept(this ILogger logger, string storeName);

    [LoggerMessage(5016, LogLevel.Information, "The kept copy {StoreName} has expired, and is freed.")]
    public static partial void KeptCopyFreed(this ILogger logger, string storeName);

    [LoggerMessage(5020, LogLevel.Error, "Group {GroupName}: {Reason}")]
    public static partial void LinkAlarm(this ILogger logger, string groupName, string reason);
}
