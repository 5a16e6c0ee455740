using Replication.Cluster.Placement.Shell;
using Replication.Cluster.Record;
using Replication.Cluster.Record.Shell;
using Replication.Raft.Primitives;

namespace Replication.Cluster.Nodes.Shell;

/// <summary>Keeps node changes from taking the majority of a dormant state machine, which cannot follow them.
/// Thread-safe.</summary>
/// <remarks>A group counts only while some node keeps its data, so deleting the replicas ends the refusals.</remarks>
internal sealed class DormantCheck(HostPlacement placement, StoreSurvey survey)
{
    private Roster Roster => placement.View.Placement.Roster;

    /// <summary>Refuses to let a working node leave if a group needs it. Keeping a dead one would save nothing.
    /// </summary>
    public async Task RequireMayLeaveAsync(NodeId node, CancellationToken token)
    {
        if (IsStaying(node) && IsReachable(node) && await FindAsync(node, token).ConfigureAwait(false) is { } group)
        {
            throw NodeErrors.Refusal(
                $"State machine '{group}' is dormant, so it cannot change its members, and without node {node} it "
                + $"would have no majority. Deploy a version that defines it, and repeat the call. {HowToDrop(group)}");
        }
    }

    /// <summary>Reports a group that has no majority now that a node has left.</summary>
    public async Task ThrowIfStrandedAsync(NodeId node, CancellationToken token)
    {
        if (await FindAsync(node, token).ConfigureAwait(false) is { } group)
        {
            throw new ClusterException(
                ClusterError.Blocked,
                $"Node {node} has left the running groups, but the dormant state machine '{group}' has no majority "
                + $"without it. Deploy a version that defines it, and run 'replication recover'. {HowToDrop(group)}");
        }
    }

    private static string HowToDrop(string group) =>
        $"If its data is no longer needed, call ReplicaHost.RemoveGroupAsync(\"{group}\") on each node that has it.";

    private async Task<string?> FindAsync(NodeId node, CancellationToken token)
    {
        foreach (UnplacedGroup group in Roster.Groups.Values.Where(group => Needs(group, node)))
        {
            Dictionary<NodeId, StoreReport> reports = await survey.RunAsync(
                group.Name,
                (known, elapsed) => elapsed > StoreSurvey.Patience
                    || group.Members.Ids().Where(IsReachable).All(known.ContainsKey),
                token).ConfigureAwait(false);
            ReplicaReport[] replicas =
                [.. reports.Values.SelectMany(report => report.Replicas).Where(each => each.Group == group.Id)];
            if (replicas.Any(each => each.IsDormant) && !replicas.Any(each => each.Leads))
            {
                return group.Name;
            }
        }

        return null;
    }

    private bool Needs(UnplacedGroup group, NodeId node) => group.Members.IsVoter(node)
        && placement.View.Catalog.Find(group.Name) is { Group.Kind: GroupKind.StateMachine }
        && group.Members.Members.VoterIds().Sum(id => id != node && IsStaying(id) ? 1 : -1) <= 0;

    private bool IsStaying(NodeId node) => Roster.Find(node) is not { State: NodeState.Leaving or NodeState.Removed };

    private bool IsReachable(NodeId node) => placement.Status.HealthOf(node).IsReachable;
}
