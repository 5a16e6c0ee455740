using Microsoft.Extensions.Logging;
using Replication.Cluster.Nodes;
using Replication.Cluster.Placement.Planning;
using Replication.Raft;

namespace Replication.Cluster.Placement;

/// <summary>Log events of placement, 3920 to 3959 and 5620 to 5659.
/// A move from node 0 adds a replica, and one to node 0 removes one.
/// </summary>
internal static partial class PlacementEvents
{
    [LoggerMessage(3920, LogLevel.Information,
        "Group {GroupName}: moving a replica from node {Source} to node {Target}. Cause: {Cause}.")]
    public static partial void MoveStarted(
        this ILogger logger, string groupName, int source, int target, MoveCause cause);

    [LoggerMessage(3921, LogLevel.Information, "Group {GroupName}: the move to node {Target} was {Outcome}.")]
    public static partial void MoveEnded(this ILogger logger, string groupName, int target, string outcome);

    [LoggerMessage(3922, LogLevel.Warning, "Group {GroupName}: cancelling the move to node {Target}. {Reason}")]
    public static partial void MoveAbandoned(this ILogger logger, string groupName, int target, string reason);

    [LoggerMessage(3923, LogLevel.Warning,
        "{Count} replicas cannot be moved or added, for example one of group {GroupName}. {Obstacle}")]
    public static partial void MovesBlocked(this ILogger logger, int count, string groupName, string obstacle);

    [LoggerMessage(3924, LogLevel.Information,
        "Group {GroupName}: self-healing would move a replica from node {Source} to node {Target}. Cause: {Cause}.")]
    public static partial void WouldMove(
        this ILogger logger, string groupName, int source, int target, MoveCause cause);

    [LoggerMessage(3925, LogLevel.Information,
        "Group {GroupName}: moving leadership to node {Target} to spread the leaders.")]
    public static partial void SpreadingLeader(this ILogger logger, string groupName, int target);

    [LoggerMessage(3926, LogLevel.Warning, "A placement message from node {Peer} was ignored. {Reason}")]
    public static partial void PlacementMessageIgnored(this ILogger logger, int peer, string reason);

    [LoggerMessage(5620, LogLevel.Information, "Group {GroupName}: changing the members from {Present} to {Next}.")]
    public static partial void ChangingMembers(
        this ILogger logger, string groupName, Membership present, Membership next);

    [LoggerMessage(5621, LogLevel.Information, "Node {Node} is now {State}, with the role {Role}.")]
    public static partial void NodeChanged(this ILogger logger, int node, NodeState state, MemberRole role);
}
