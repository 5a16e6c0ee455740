using Microsoft.Extensions.Logging;

namespace Replication.Cluster.Recovery;

/// <summary>Log events of the recovery from lost nodes, 5700 to 5729.</summary>
internal static partial class RecoveryEvents
{
    [LoggerMessage(5700, LogLevel.Warning, "Recovery {Number} has started. These nodes are refused: {Nodes}.")]
    public static partial void NodesRefused(this ILogger logger, long number, string nodes);

    [LoggerMessage(5701, LogLevel.Warning,
        "Group {GroupName} continues from entry {Index} of node {Source}. Later writes are lost.")]
    public static partial void GroupContinues(this ILogger logger, string groupName, long index, int source);

    [LoggerMessage(5702, LogLevel.Error,
        "Group {GroupName} has no surviving replica. Run 'replication recover' with --fill or --empty.")]
    public static partial void GroupHasNoSurvivor(this ILogger logger, string groupName);

    [LoggerMessage(5703, LogLevel.Information, "Recovery {Number} has finished.")]
    public static partial void RecoveryFinished(this ILogger logger, long number);

    [LoggerMessage(5704, LogLevel.Warning,
        "Recovery {Number} is unfinished, so no replica moves. 'replication doctor' says how to continue.")]
    public static partial void RecoveryUnfinished(this ILogger logger, long number);

    [LoggerMessage(5705, LogLevel.Warning, "A recovery message from node {Peer} was ignored. {Reason}")]
    public static partial void RecoveryMessageIgnored(this ILogger logger, int peer, string reason);

    [LoggerMessage(5706, LogLevel.Information, "The recovery was cancelled. These nodes are admitted again: {Nodes}.")]
    public static partial void RecoveryCancelled(this ILogger logger, string nodes);

    [LoggerMessage(5707, LogLevel.Error,
        "Two clusters run under one id: node {Peer} says that this node was declared lost. This node keeps serving, "
        + "because {Reason}. Run 'replication doctor'.")]
    public static partial void NoticeIgnored(this ILogger logger, int peer, string reason);

    public static void PlanSaved(this ILogger logger, RecoveryPlan plan)
    {
        foreach (GroupPlan group in plan.Groups)
        {
            if (group.Source.IsNone)
            {
                logger.GroupHasNoSurvivor(group.Name);
            }
            else
            {
                logger.GroupContinues(group.Name, group.Kept.Index.Value, group.Source.Value);
            }
        }
    }
}
