using Replication.Cluster.Nodes;
using Replication.Cluster.Placement;
using Replication.Raft;
using Replication.Raft.Primitives;
using Replication.Testing.Simulation.Probes;

namespace Replication.Testing.Simulation.Placing;

/// <summary>Follows the committed roster, and checks the controller's changes of unplaced groups against it.</summary>
internal sealed class RosterOracle(SimulatedCluster cluster)
{
    private readonly List<Membership> _lists = [];
    private readonly HashSet<GroupId> _unpinning = [];
    private readonly HashSet<NodeId> _givenUp = [];

    // The addresses of the changes by hand that an operator has released by unpinning the group.
    private readonly HashSet<(GroupId, string)> _released = [];

    /// <summary>Gets the unplaced groups, without the catalog.</summary>
    public SimulatedGroup[] Groups { get; } = [.. cluster.Groups.Where(group => !group.IsPlaced && !group.IsCatalog)];

    /// <summary>An operator submits a command.</summary>
    public void Asked(PlacementCommand command)
    {
        if (command is Unpin unpin)
        {
            _unpinning.Add(unpin.Group);
        }
        else if (command is ChangeNodes change)
        {
            _givenUp.UnionWith(change.Nodes.Select(node => node.Replaces).Append(change.Evicted));
        }
    }

    public void Applied(PlacementState before, PlacementState after)
    {
        (Roster old, Roster roster) = (before.Roster, after.Roster);
        foreach (NodeRecord node in roster.Nodes.Values.Where(node => node != old.Find(node.Id)))
        {
            cluster.Write($"catalog has {node}");
            if (node is { State: NodeState.Active, Member.Votes: true, IsChosen: false } && before.HasRecord
                && !old.ActiveMembers().IsVoter(node.Id) && Drains(node.Id))
            {
                cluster.Violate("nodes-draining", $"the node list gives draining node {node.Id} a vote");
            }

            if (node.State == NodeState.Removed && !cluster.Workload.IsStopped)
            {
                cluster.Probes.Reached(node.Successor.IsNone ? Probe.NodeRemoved : Probe.NodeReplaced);
            }
        }

        foreach (UnplacedGroup group in roster.Groups.Values.Where(group => group != old.Find(group.Id)))
        {
            cluster.Write($"catalog has {Describe(group)}");
            if (group.IsPinned)
            {
                cluster.Probes.Reached(Probe.GroupPinned);
            }
            else if (old.Find(group.Id) is { IsPinned: true } && _unpinning.Contains(group.Id))
            {
                _released.UnionWith(group.Members.Members.Select(member => (group.Id, member.Address)));
            }

            if (group.Generation != old.Find(group.Id)?.Generation
                && group.Next?.Members.Any(m => m.Votes && !group.Members.IsVoter(m.Id) && Drains(m.Id)) == true)
            {
                cluster.Violate("nodes-draining", $"{Describe(group)} may promote a draining node");
            }
        }

        CheckRegions(old, roster);
        if (!_lists.Contains(roster.ActiveMembers()))
        {
            _lists.Add(roster.ActiveMembers());
        }

        bool Drains(NodeId node) => before.Draining.Contains(node) && after.Draining.Contains(node);
    }

    /// <summary>A controller proposes a change, given as the new members and the outgoing ones.</summary>
    public void Changing(SimulatedGroup group, Membership change)
    {
        (Membership before, Membership after) = (new(change.Outgoing), change.Leave());
        cluster.Write($"controller proposes {change}{cluster.Suffix(group)}");
        if (!group.IsCatalog && before.Members.FirstOrDefault(IsUndone) is { Id.IsNone: false } undone)
        {
            group.Oracle.Violate("nodes-undo", $"the change {change} undoes the operator's {undone.Address}");
        }

        NodeId[] voters = [.. after.Members.VoterIds()];
        if (voters.Length < before.Members.VoterIds().Count()
            && !before.Ids().Except(after.Ids()).Any(_givenUp.Contains)
            && !_lists.Any(list => list.Members.VoterIds().SequenceEqual(voters)))
        {
            group.Oracle.Violate("nodes-tolerance", $"nobody asked for the fewer voters of {change}");
        }

        if (!group.IsCatalog && after.Ids().Any(node => node.Value == cluster.Config.ExcludedNode))
        {
            group.Oracle.Violate("nodes-residency", $"a rule excludes a node of {change}");
        }

        // A successor gets its whole description from the node list.
        bool IsUndone(RaftMember old) => old.Address.Length > 0 && after.Find(old.Id) is { } now
            && now.Address != old.Address && (old.Votes || !before.Ids().Except(after.Ids()).Any())
            && !_released.Contains((group.Id, old.Address))
            && !_lists.Any(list => list.Find(old.Id)?.Address == old.Address);
    }

    public static string Describe(UnplacedGroup group) =>
        $"{group.Name} generation {group.Generation} {(group.IsPinned ? "pinned " : "")}on {group.Members}"
        + $"{(group.Next is null ? "" : $", next {group.Next}")}, evicting [{string.Join(',', group.Evicted)}]";

    /// <summary>Lists the regions whose loss would leave no majority, independently of the planner.</summary>
    public static IEnumerable<string> FatalRegions(IEnumerable<RaftMember> members)
    {
        RaftMember[] voters = [.. members.Where(member => member.Votes)];
        return voters.CountBy(voter => voter.Region).Where(region => 2 * region.Value >= voters.Length)
            .Select(region => region.Key);
    }

    // An operator asks for the risk by removing a node, choosing a role or adding a witness, which always votes.
    private void CheckRegions(Roster old, Roster roster)
    {
        (Membership before, Membership after) = (old.ActiveMembers(), roster.ActiveMembers());
        bool isAsked = before.Ids().Except(after.Ids()).Any() || after.Members.Except(before.Members)
            .Any(member => !member.HoldsData || roster.Find(member.Id)!.IsChosen);
        if (!isAsked && before.Members.VoterIds().Count() >= 3
            && FatalRegions(after.Members).Except(FatalRegions(before.Members)).FirstOrDefault() is { } region)
        {
            cluster.Violate("nodes-regions", $"the node list {before} survived the loss of {region}, and {after} not");
        }
    }
}
