using Microsoft.Extensions.Logging;
using Replication.Raft;

namespace Replication.Diagnostics;

/// <summary>Log lines of groups: 1000 to 1999.</summary>
internal static partial class RaftEvents
{
    [LoggerMessage(1001, LogLevel.Information, "Group {GroupName}: node {NodeId} started an election in term {Term}.")]
    public static partial void ElectionStarted(this ILogger logger, string groupName, int nodeId, long term);

    [LoggerMessage(1002, LogLevel.Information, "Group {GroupName}: node {NodeId} became leader in term {Term}.")]
    public static partial void LeadershipTaken(this ILogger logger, string groupName, int nodeId, long term);

    [LoggerMessage(1003, LogLevel.Information,
        "Group {GroupName}: node {NodeId} stepped down as leader of term {Term}.")]
    public static partial void LeadershipLost(this ILogger logger, string groupName, int nodeId, long term);

    [LoggerMessage(1004, LogLevel.Information, "Group {GroupName}: node {NodeId} follows leader {Leader} in term "
        + "{Term}.")]
    public static partial void LeaderFollowed(this ILogger logger, string groupName, int nodeId, int leader, long term);

    [LoggerMessage(1005, LogLevel.Information, "Group {GroupName}: node {NodeId} opened its replica in term {Term}, "
        + "with {Entries} entries in the Raft log. The last index is {Last}, and the checkpoint's is {Checkpoint}.")]
    public static partial void GroupRecovered(this ILogger logger, string groupName, int nodeId, long term,
        long entries, long last, long checkpoint);

    [LoggerMessage(1006, LogLevel.Error,
        "Node {NodeId} has faulted. All calls now fail and its connections are closed. Fix the cause, then restart the "
        + "node.")]
    public static partial void HostFaulted(this ILogger logger, Exception error, int nodeId);

    [LoggerMessage(1007, LogLevel.Information, "Node {NodeId} starts with {GroupCount} groups; random seed {Seed}.")]
    public static partial void HostStarted(this ILogger logger, int nodeId, int groupCount, ulong seed);

    [LoggerMessage(1008, LogLevel.Information, "Node {NodeId} stopped.")]
    public static partial void HostStopped(this ILogger logger, int nodeId);

    [LoggerMessage(1009, LogLevel.Warning,
        "Node {NodeId} timed out during shutdown, before it finished leadership transfers and pending writes.")]
    public static partial void StopCutShort(this ILogger logger, int nodeId);

    [LoggerMessage(1011, LogLevel.Error,
        "Node {NodeId} is stopping with its files open: disk I/O did not finish within {Seconds} s.")]
    public static partial void DiskHangs(this ILogger logger, int nodeId, int seconds);

    [LoggerMessage(1010, LogLevel.Error, "Node {NodeId}: closing the connections of the faulted host failed.")]
    public static partial void CloseFailed(this ILogger logger, Exception error, int nodeId);

    [LoggerMessage(1016, LogLevel.Error,
        "Node {NodeId} could not mark its data directory as an older copy. Do not start it again.")]
    public static partial void RollbackNotNoted(this ILogger logger, Exception error, int nodeId);

    [LoggerMessage(1012, LogLevel.Information,
        "Group {GroupName}: the membership on node {NodeId} is {Members} since entry {Index}.")]
    public static partial void MembershipIs(this ILogger logger, string groupName, int nodeId, Membership members,
        long index);

    [LoggerMessage(1013, LogLevel.Information, "Group {GroupName} was created on node {NodeId}: {Kind}.")]
    public static partial void GroupCreated(this ILogger logger, string groupName, int nodeId, GroupKind kind);

    [LoggerMessage(1014, LogLevel.Information, "Group {GroupName} was removed from node {NodeId}.")]
    public static partial void GroupRemoved(this ILogger logger, string groupName, int nodeId);

    [LoggerMessage(3900, LogLevel.Information, "Group {GroupName} has moved, and node {NodeId} freed its replica.")]
    public static partial void ReplicaFreed(this ILogger logger, string groupName, int nodeId);

    [LoggerMessage(1015, LogLevel.Warning,
        "Group {GroupName} is defined, but was removed from this node, so it is not started. Remove it from the "
        + "definition.")]
    public static partial void RemovedGroupDefined(this ILogger logger, string groupName);

    [LoggerMessage(1017, LogLevel.Warning,
        "Process paused for at least {Milliseconds} ms. Check for long garbage collections, CPU starvation or slow log "
        + "reads.")]
    public static partial void StoodStill(this ILogger logger, long milliseconds);

    [LoggerMessage(1018, LogLevel.Warning, "Group {GroupName}: the state machine has not returned for {Milliseconds} "
        + "ms. The group's requests wait for it, and a leader hands over. Look for a blocked Apply, query or disk.")]
    public static partial void StateMachineStuck(this ILogger logger, string groupName, long milliseconds);

    [LoggerMessage(1019, LogLevel.Warning, "Thread pool starvation: a work item has waited {Milliseconds} ms "
        + "({Threads} threads, {Queued} items queued). Requests and peer traffic are delayed. The process may be short "
        + "of CPU time. If it repeats while CPUs are idle, look for code that blocks pool threads, such as Task.Wait "
        + "or Task.Result.")]
    public static partial void ThreadPoolStarved(this ILogger logger, long milliseconds, int threads, long queued);
}
