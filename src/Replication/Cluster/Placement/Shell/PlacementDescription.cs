using Replication.Cluster.Placement.Planning;
using Replication.Cluster.Record.Shell;
using Replication.Hosting;
using Replication.Primitives;
using Replication.Raft;
using Replication.Raft.Primitives;

namespace Replication.Cluster.Placement.Shell;

/// <summary>Describes what a node knows of the placement. Thread-safe.</summary>
internal sealed class PlacementDescription(CatalogContext host, HostPlacement placement)
{
    /// <summary>Tells whether this node is in contact with another. Nodes report to each other only while there are
    /// placed groups.</summary>
    public bool IsReachable(NodeId node) => IsReachable(placement.Status, node);

    /// <param name="nodes">The cluster's nodes.</param>
    /// <param name="plans">Whether to list the moves that have not started.</param>
    /// <param name="balance">Whether those include a rebalance that was not requested.</param>
    public ClusterPlacement Create(Membership nodes, bool plans, bool balance)
    {
        PlacementView view = placement.Status;
        PlacementState state = view.State;
        PlacementPlan plan = plans && state.Count > 0 ? view.Plan(balance || state.IsRebalancing) : new([], []);
        var replicas = state.Groups.SelectMany(group => group.Holders).CountBy(node => node).ToDictionary();
        return new()
        {
            Nodes =
            [
                .. nodes.Members.Select(member => new ClusterNode(ClusterMember.Of(member), member.Role)
                {
                    IsDraining = state.Draining.Contains(member.Id),
                    IsReachable = IsReachable(view, member.Id),
                    IsDiskFull = view.HealthOf(member.Id).IsDiskFull,
                    Replicas = replicas.GetValueOrDefault(member.Id),
                }),
            ],
            Groups =
            [
                .. state.Groups.OrderBy(group => group.Store, StringComparer.Ordinal).ThenBy(IndexOf).Select(
                    group => new GroupPlacement(group.Name, [.. group.Nodes.Order()]) { Replicas = group.Replicas }),
            ],
            Moves =
            [
                .. from running in view.Moves
                   let move = running.Group.Move!
                   let info = Describe(running.Group.Id, move.From, move.To, move.Cause, running.Obstacle)
                   select WithProgress(info, running, ReplicaSizes.CopyOf(running.Group.Id, view.HealthOf(move.To))),
            ],
            Pending = [.. plan.Moves.Select(m => Describe(m.Group, m.From, m.To, m.Cause, view.ObstacleOf(m)))],
            Blocked = [.. plan.Blocked.Select(m => Describe(m.Group, m.From, NodeId.None, m.Cause, m.Obstacle))],
            WithoutRoom = balance && plan is { Moves: [], DependsOnSpace: true } && !state.Moving.Any()
                ? [.. view.MovesWithoutRoom().Select(m => Describe(m.Group, m.From, m.To, m.Cause, NoRoom(m.To)))]
                : [],
            CompletedMoves = state.CompletedMoves,
            IsRebalancing = state.IsRebalancing,
            WasRebalanceCanceled = state.WasRebalanceCancelled,
            Version = state.Version + (host.Groups.Catalog?.Client.Status.Raft.CommitIndex.Value ?? 0),
        };

        MoveInfo Describe(GroupId id, NodeId source, NodeId target, MoveCause cause, string? obstacle) =>
            new(state.Find(id)!.Name, source, target, ReasonOf(source, cause))
            {
                Obstacle = obstacle,
                Bytes = target.IsNone ? 0 : view.Sizes.Of(id) ?? 0,
            };
    }

    private static string NoRoom(NodeId node) =>
        $"Node {node} lacks disk space: it needs twice the replica's size above its reserve.";

    private static MoveInfo WithProgress(MoveInfo move, MoveProgress running, CopyProgress? copy)
    {
        bool isCopying = running is { Phase: MovePhase.Copying, Obstacle: null };
        return move with
        {
            IsCopying = isCopying,
            CopiedBytes = running.Phase == MovePhase.Switching ? move.Bytes : Math.Min(move.Bytes, copy?.Bytes ?? 0),
            BytesPerSecond = isCopying ? copy?.BytesPerSecond ?? 0 : 0,
        };
    }

    private static int IndexOf(PlacedGroup group) => PartitionName.TryParse(group.Name, out var name) ? name.Index : 0;

    private static MoveReason ReasonOf(NodeId source, MoveCause cause) => cause switch
    {
        MoveCause.Placing => MoveReason.Placing,
        MoveCause.Surplus => MoveReason.SurplusReplica,
        MoveCause.DiskFull => MoveReason.DiskFull,
        _ when source.IsNone => MoveReason.MissingReplica,
        MoveCause.DeadNode => MoveReason.DeadNode,
        MoveCause.Drain => MoveReason.Drain,
        MoveCause.Residency => MoveReason.Residency,
        MoveCause.RegionSpread => MoveReason.RegionSpread,
        _ => MoveReason.Balance,
    };

    private bool IsReachable(PlacementView view, NodeId node) => node == host.Self
        || (host.Definition.Transport.IsConnectedTo(node)
            && (view.State.Count == 0 || view.HealthOf(node).IsReachable));
}
