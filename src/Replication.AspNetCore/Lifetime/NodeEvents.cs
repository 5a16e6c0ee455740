using Microsoft.Extensions.Logging;

namespace Replication.Lifetime;

/// <summary>The log messages of a node's lifetime and of the configuration provider.</summary>
internal static partial class NodeEvents
{
    [LoggerMessage(4001, LogLevel.Warning,
        "Node {Node} of cluster {Cluster} has no data in '{Directory}' and is waiting for bootstrap. For a new "
        + "cluster, start all members and run once: replication bootstrap --endpoints {Endpoint} . If the cluster "
        + "exists, check the directory, then run 'replication node replace ID ADDRESS' for a member that lost its "
        + "data, or 'replication node add ADDRESS' for a new one.")]
    public static partial void WaitingForBootstrap(
        this ILogger logger, int node, Guid cluster, string directory, Uri endpoint);

    [LoggerMessage(5682, LogLevel.Warning,
        "This node of cluster {Cluster} has no data in '{Directory}' and is not a founding member. It waits on port "
        + "{Port} for 'replication node add ADDRESS' or 'replication node replace ID ADDRESS'.")]
    public static partial void WaitingToBeAdded(this ILogger logger, Guid cluster, string directory, int port);

    [LoggerMessage(4002, LogLevel.Information, "No cluster is configured. Running a single node in '{Directory}'.")]
    public static partial void RunningStandalone(this ILogger logger, string directory);

    [LoggerMessage(4003, LogLevel.Warning,
        "Node {Node} is new. Add it to the cluster with 'replication node add ID=ADDRESS'.")]
    public static partial void WaitingToJoin(this ILogger logger, int node);

    [LoggerMessage(4004, LogLevel.Critical, "The replication node has failed and needs a restart.")]
    public static partial void NodeFailed(this ILogger logger, Exception error);

    [LoggerMessage(4005, LogLevel.Warning,
        "Node {Node} is initialized but still has Join set. Remove the setting, so that the node cannot return under "
        + "the same id after losing its disk.")]
    public static partial void JoinStillSet(this ILogger logger, int node);

    [LoggerMessage(4006, LogLevel.Warning,
        "Cannot follow the settings under '{Prefix}'. The last values stay in use until a retry succeeds.")]
    public static partial void SettingsUnavailable(this ILogger logger, string prefix, Exception error);

    [LoggerMessage(4007, LogLevel.Warning,
        "A setting under '{Prefix}', written at revision {Revision}, is ignored because its value is not UTF-8.")]
    public static partial void SettingNotText(this ILogger logger, string prefix, long revision);

    [LoggerMessage(4008, LogLevel.Error, "A reload callback failed after the settings under '{Prefix}' changed.")]
    public static partial void SettingsRejected(this ILogger logger, string prefix, Exception error);

    [LoggerMessage(4021, LogLevel.Information, "'{Key}' applies only to the replication tool, and is ignored here.")]
    public static partial void ToolSettingIgnored(this ILogger logger, string key);
}
