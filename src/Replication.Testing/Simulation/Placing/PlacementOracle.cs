using Replication.Cluster.Placement;
using Replication.Cluster.Placement.Planning;
using Replication.Cluster.Record;
using Replication.Raft;
using Replication.Raft.Primitives;
using Replication.Testing.Simulation.Healing;
using Replication.Testing.Simulation.Probes;

namespace Replication.Testing.Simulation.Placing;

/// <summary>Follows the committed placement, and checks each step of a move against it and the nodes' disks.</summary>
internal sealed class PlacementOracle(SimulatedCluster cluster)
{
    // The moves off dead nodes that an operator has drained. Only these may gather replicas in fewer regions.
    private readonly HashSet<(GroupId Group, NodeId From, NodeId To)> _retirements = [];

    // The voters that the catalog has told a group to give up without a replacement.
    private readonly HashSet<(GroupId Group, NodeId From)> _drops = [];

    /// <summary>Gets the newest state that any node has applied.</summary>
    public PlacementState State { get; private set; } = PlacementState.Empty;

    /// <summary>Gets how many rebalances have begun.</summary>
    public int Rebalances { get; private set; }

    public RosterOracle Roster { get; } = new(cluster);

    /// <summary>A node's catalog has changed.</summary>
    public void Applied(CatalogMachine catalog)
    {
        PlacementState before = State;
        if (catalog.Placement.Version <= before.Version)
        {
            return;
        }

        State = catalog.Placement;
        Roster.Applied(before, State);
        Rebalances += State.IsRebalancing && !before.IsRebalancing ? 1 : 0;
        foreach (PlacedGroup placed in State.Groups.Where(placed => placed != before.Find(placed.Id)))
        {
            SimulatedGroup group = cluster.Group(placed.Id);
            cluster.Write($"catalog has {Describe(placed)}");
            if (placed.IsBeingPlaced)
            {
                continue;
            }

            if (placed.Move is { IsActive: true, To.IsNone: true } drop)
            {
                CheckDrop(placed, drop.From, isNew: placed.Generation != before.Find(placed.Id)?.Generation);
            }

            if (before.Find(placed.Id) is not { } previous)
            {
                group.Oracle.Members.Founded(catalog.State.Groups[placed.Name].Group.Founders ?? group.Founders);
            }
            else if (previous.Move is { IsRepair: false } move && placed.Generation > previous.Generation)
            {
                NoteEnd(move, isCompleted: move.IsMadeIn(placed.Nodes));
            }

            if (placed.Move is { Cause: MoveCause.DeadNode } rescue && State.Draining.Contains(rescue.From))
            {
                _retirements.Add((placed.Id, rescue.From, rescue.To));
            }

            if (placed.Holders.Any(node => node.Value == cluster.Config.ExcludedNode))
            {
                group.Oracle.Violate("move-residency", $"a rule excludes a node of {Describe(placed)}");
            }

            Membership members = group.Oracle.Members.Committed;
            if (members.Members.Any(each => !placed.IsOn(each.Id)))
            {
                group.Oracle.Violate("move-recorded", $"the catalog has {Describe(placed)}, with members {members}");
            }
        }

        if (State.Moving.Count(group => group.Move!.IsActive) is var moves && moves > cluster.Config.MaxConcurrentMoves)
        {
            cluster.Violate("move-limit", $"{moves} moves run, but the limit is {cluster.Config.MaxConcurrentMoves}");
        }
    }

    /// <summary>A leader appends a membership.</summary>
    /// <param name="group">The placed group.</param>
    /// <param name="previous">The entry of the membership before it.</param>
    /// <param name="before">That membership.</param>
    /// <param name="change">The new one.</param>
    public void Changing(SimulatedGroup group, LogId previous, Membership before, Membership change)
    {
        if (before.IsJoint || State.Find(group.Id) is null)
        {
            return;
        }

        foreach (RaftMember voter in change.Members.Where(member => member.Votes && !before.IsVoter(member.Id)))
        {
            // A deposed leader may count on a copy that its successor has had freed. Its entry cannot commit.
            if (before.Find(voter.Id) is null || !group.Oracle.LogOf(voter.Id.Value).HasStored(previous))
            {
                group.Oracle.Violate(
                    "move-caught-up", $"node {voter.Id} votes in {change}, but did not store {previous} as a learner");
            }
        }

        if (LossOf(group.Id, before, change.Leave()) is { } loss)
        {
            group.Oracle.Violate("move-tolerance", $"after the change {change}, the group has {loss}");
        }
    }

    public static string Describe(PlacedGroup group) =>
        $"{group.Name} generation {group.Generation} on {string.Join(',', group.Nodes)} {group.Move}".TrimEnd();

    private void CheckDrop(PlacedGroup placed, NodeId from, bool isNew)
    {
        _drops.Add((placed.Id, from));
        NodeId[] rest = [.. placed.Nodes.Where(node => node != from)];
        bool isDrained = State.Draining.Contains(from);
        if (rest.Length < placed.Replicas && !(isDrained && rest.Length is 3 or 5))
        {
            cluster.Violate("count-floor", $"the catalog has {Describe(placed)}, but wants {placed.Replicas} replicas");
        }

        // The catalog does not know the region of a node that has left it.
        Membership nodes = cluster.Groups[^1].Oracle.Members.Committed;
        if (isNew && !isDrained && placed.Nodes.All(node => nodes.Find(node) is not null)
            && RegionsOf(rest) < Math.Min(RegionsOf(placed.Nodes), placed.Replicas))
        {
            cluster.Violate("count-regions", $"{Describe(placed)} gives up a region for {placed.Replicas} replicas");
        }

        int RegionsOf(IEnumerable<NodeId> ids) => ids.DistinctBy(id => cluster.Config.RegionOf(id.Value)).Count();
    }

    private string? LossOf(GroupId group, Membership before, Membership after)
    {
        int growth = after.Members.Count(member => member.Votes) - before.Members.Count(member => member.Votes);
        NodeId from = before.Members.FirstOrDefault(member => member.Votes && !after.IsVoter(member.Id)).Id;
        NodeId to = after.Members.FirstOrDefault(member => member.Votes && !before.IsVoter(member.Id)).Id;
        return growth < (_drops.Contains((group, from)) ? -1 : 0) ? "fewer voters"
            : _retirements.Contains((group, from, to)) ? null
            : growth == 0 && ToleratedRegions(after) < ToleratedRegions(before) ? "less region tolerance"
            : null;
    }

    // Tries every set of regions, independently of the planner.
    private int ToleratedRegions(Membership members)
    {
        string[] regions = [.. members.Members.Select(member => member.Region).Distinct()];
        return Enumerable.Range(0, 1 << regions.Length)
            .Where(lost => !Tolerance.Commits(members, cluster.Config.CommitRule, node =>
                ((lost >> Array.IndexOf(regions, cluster.Config.RegionOf(node))) & 1) == 0))
            .Min(int.PopCount) - 1;
    }

    private void NoteEnd(ReplicaMove move, bool isCompleted)
    {
        if (!cluster.Workload.IsStopped)
        {
            cluster.Probes.Reached(isCompleted ? Probe.ReplicaMoved : Probe.MoveAbandoned);
        }

        if (isCompleted && move.From.IsNone)
        {
            cluster.Probes.Reached(Probe.GroupGrown);
        }
        else if (isCompleted && cluster.Node(move.From).IsLost)
        {
            cluster.Probes.Reached(Probe.LostReplicaReplaced);
        }
    }
}
