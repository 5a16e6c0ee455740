using Replication.Cluster.Placement;
using Replication.Hosting;
using Replication.Raft;
using Replication.Raft.Primitives;
using Replication.Storage.Identity;
using Replication.Testing.Simulation;
using Replication.Testing.Simulation.Nodes;
using Replication.Testing.Simulation.Placing;
using Replication.Testing.Simulation.Probes;

namespace Replication.Simulation.Placing;

/// <summary>After the faults, requires that requests finish, that groups and disks match the catalog, and that a
/// balanced cluster stays still.</summary>
internal sealed class PlacementDrill(SimulatedCluster cluster)
{
    private const long Millisecond = 1_000_000;
    private const long Second = 1000 * Millisecond;
    private const int MaxSeconds = 240;

    private SimulationConfig Config => cluster.Config;

    private PlacementState State => cluster.Placement!.State;

    private IEnumerable<NodeId> Targets => cluster.Groups[^1].Oracle.Members.Committed.Members
        .Where(node => node.HoldsData).Select(node => node.Id)
        .Where(node => !cluster.Node(node).IsLost && node.Value != Config.ExcludedNode).Except(State.Draining);

    public void Run()
    {
        NodeDrill? nodes = Config.ChangesNodes ? new(cluster, Await) : null;
        nodes?.Run();

        // Nobody repeats the requests that were made during the faults.
        Await(FindUnfinished);
        foreach (SimulatedNode node in cluster.Nodes.Where(_ => nodes is null))
        {
            NodeId id = new(node.Number);
            bool drains = node.IsLost && Config.SelfHealing != SelfHealingMode.On;
            Ask(new SetDraining(id, drains), () => State.Draining.Contains(id) == drains);
        }

        Await(() => cluster.Nodes.Any(node => node.Process?.Controller?.Agent.View().Nodes
            .Any(peer => peer is { IsReachable: true, IsDiskFull: true }) == true) ? "a node counts as full" : null);
        Await(FindUnfinished);
        Rebalance();
        Await(FindImbalance);
        if (State.Groups.Any(HasLostReplica))
        {
            cluster.Probes.Reached(Probe.BalancedWithLostReplica);
        }

        PlacementState balanced = State;
        Rebalance();
        cluster.RunUntil(cluster.Now + (2 * Config.MoveLeaderAfterMilliseconds * Millisecond));
        if (State.Groups.FirstOrDefault(group => group.Generation != balanced.Find(group.Id)?.Generation) is { } moved)
        {
            cluster.Violate("placement-still", $"a balanced cluster changed to {PlacementOracle.Describe(moved)}");
        }

        nodes?.Restart();
    }

    private void Rebalance()
    {
        int requests = cluster.Placement!.Rebalances;
        Ask(new RequestRebalance(), () => cluster.Placement.Rebalances > requests);
        Await(FindUnfinished);
    }

    private void Ask(PlacementCommand command, Func<bool> isApplied) => Await(() =>
    {
        if (isApplied())
        {
            return null;
        }

        cluster.Groups[^1].Leader?.Process!.Controller!.ProposeToCatalog([command]);
        return $"the catalog does not apply {command}";
    });

    private void Await(Func<string?> findProblem)
    {
        for (int seconds = 0; cluster.Violation is null && findProblem() is { } problem; seconds++)
        {
            if (seconds == MaxSeconds)
            {
                cluster.Violate("placement-convergence", $"after {seconds} s without faults, {problem}");
            }

            cluster.RunUntil(cluster.Now + Second);
        }
    }

    private string? FindUnfinished() => State.Groups
        .Select(group => ProblemOf(group) is { } problem ? $"{PlacementOracle.Describe(group)} {problem}" : null)
        .FirstOrDefault(problem => problem is not null)
        ?? (State.Count == 0 ? "no group is placed" : State.IsRebalancing ? "the rebalance goes on" : null);

    private string? ProblemOf(PlacedGroup placed)
    {
        SimulatedGroup group = cluster.Group(placed.Id);
        Membership members = group.Oracle.Members.Committed;
        return placed.Move is not null ? "still moves"
            : members.IsJoint || members.Members.Count != placed.Nodes.Count || !placed.Nodes.All(members.IsVoter)
                ? $"has the members {members}"
            : cluster.Nodes.FirstOrDefault(node => !node.IsLost && !Matches(node, group, placed)) is { } wrong
                ? $"does not match the replica or the files of node {wrong.Number}"
            : placed.Nodes.Count > placed.Replicas && !HasLostReplica(placed) ? "has too many replicas"
            : Targets.Except(placed.Nodes).Any(target => Needs(placed, target)) ? "lacks a move that it could make"
            : null;
    }

    private static bool Matches(SimulatedNode node, SimulatedGroup group, PlacedGroup placed)
    {
        GroupReplica? replica = node.Process?.Replicas.Find(group.Index);
        return placed.IsOn(new NodeId(node.Number))
            ? replica?.Group.Presence?.IsServing == true
            : replica is null && group.Oracle.LogOf(node.Number).DurableLast == 0
                && node.Disk.Files.List(group.Directory).Count == 0
                && node.Disk.Files.List(DirectoryLayout.SnapshotsOf(group.Id)).Count == 0;
    }

    // A move may be blocked where only another region has room. The replacement of a lost replica comes first.
    private bool Needs(PlacedGroup placed, NodeId target)
    {
        NodeId lost = placed.Nodes.FirstOrDefault(node => cluster.Node(node).IsLost);
        return !lost.IsNone
            ? State.Draining.Contains(lost)
                ? IsNear(lost) || Config.CommitRule is { RegionsMin: 1, Regions: [] }
                : IsNear(lost) && Config.SelfHealing == SelfHealingMode.On
            : placed.Nodes.Count < placed.Replicas || placed.Nodes.Intersect(State.Draining).Any(IsNear);

        bool IsNear(NodeId node) => Config.RegionOf(node.Value) == Config.RegionOf(target.Value);
    }

    private bool HasLostReplica(PlacedGroup group) => group.Nodes.Any(node => cluster.Node(node).IsLost);

    // The nodes of a region differ by at most one replica, unless every group that could narrow the gap has lost a
    // replica. Such a group must keep its working ones.
    private string? FindImbalance() => (
        from source in Targets
        from target in Targets
        where Config.RegionOf(source.Value) == Config.RegionOf(target.Value)
            && State.ReplicasOn(source) - State.ReplicasOn(target) > 1
        from placed in State.Groups
        where placed.IsOn(source) && !placed.IsOn(target) && !HasLostReplica(placed)
        select $"node {source} holds {State.ReplicasOn(source)} replicas and node {target} holds "
            + $"{State.ReplicasOn(target)}, although {PlacementOracle.Describe(placed)} could move")
        .FirstOrDefault();
}
