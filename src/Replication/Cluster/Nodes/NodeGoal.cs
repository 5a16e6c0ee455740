using Replication.Cluster.Placement;
using Replication.Hosting;
using Replication.Raft;
using Replication.Raft.Primitives;

namespace Replication.Cluster.Nodes;

/// <summary>What an operator's command waits for.</summary>
internal sealed record NodeGoal
{
    /// <summary>Gets the nodes that must be in the catalog and the unpinned groups as the node list has them. If there
    /// are any, all voters must be those of the list too.</summary>
    public IReadOnlyList<NodeId> Added { get; init; } = [];

    /// <summary>Gets the nodes that must have left all groups.</summary>
    public IReadOnlyList<NodeId> Removed { get; init; } = [];

    /// <summary>Gets a group that must have the members of the node list.</summary>
    public GroupId Unpinned { get; init; }

    /// <summary>Tells whether a later command has made the goal unreachable.</summary>
    public bool IsWithdrawn(Roster roster) => roster.Find(Unpinned) is { IsPinned: true }
        || Added.Any(id => roster.Find(id) is not { State: NodeState.Joining or NodeState.Active })
        || Removed.Any(id => roster.Find(id) is { State: NodeState.Joining or NodeState.Active }
            && !roster.Nodes.Values.Any(node => node.Replaces == id));

    /// <summary>Lists the groups that have yet to change, each with its leader's latest note.</summary>
    public IEnumerable<(string Name, MoveNote? Note)> Unfinished(NodePlan plan, IPlacementNode node)
    {
        ILookup<GroupId, MoveNote> notes = plan.View.Nodes.Where(each => each.IsReachable)
            .SelectMany(each => each.Report?.Notes ?? []).ToLookup(note => note.Group);

        // A state machine that no leader works on may have no code anywhere. It follows when it runs again.
        foreach (UnplacedGroup group in plan.Roster.Groups.Values.Where(group => !IsMetIn(plan, node, group)
            && (group.Id == Unpinned || notes.Contains(group.Id) || !node.IsDormant(group))))
        {
            yield return (group.Name, notes[group.Id].FirstOrDefault());
        }

        foreach (PlacedGroup group in plan.View.State.Groups.Where(group => Removed.Any(group.IsOn)))
        {
            yield return (group.Name, plan.View.NoteOf(group));
        }

        GroupStatus catalog = node.CatalogStatus!;
        if (Added.Any(id => plan.Nodes.Find(id) is null)
            || Removed.Any(id => plan.Roster.Find(id) is { State: not NodeState.Removed })
            || !IsMetHere(plan, node.Id, catalog))
        {
            yield return (catalog.Name, notes[node.CatalogId].FirstOrDefault());
        }
    }

    private bool IsMetIn(NodePlan plan, IPlacementNode node, UnplacedGroup group) => !Removed.Any(group.MustDrop)
        && (group.Id != Unpinned || group.Members.Equals(plan.Nodes))
        && (group.IsPinned || (IsMetBy(plan, group.Members)
            && (node.StatusOf(group.Id) is not { } status || IsMetHere(plan, node.Id, status))));

    // A node may never hear of its own removal.
    private bool IsMetHere(NodePlan plan, NodeId self, GroupStatus status) =>
        Removed.Contains(self) || status.Raft.Membership.Find(self) is null || Added.Count + Removed.Count == 0
        || (MembershipDriver.IsCommitted(status) && IsMetBy(plan, status.Raft.Membership));

    private bool IsMetBy(NodePlan plan, Membership members) => Removed.All(id => members.Find(id) is null)
        && Added.All(id => members.Find(id) == plan.Nodes.Find(id))
        && (Added.Count == 0 || members.Members.VoterIds().SequenceEqual(plan.Nodes.Members.VoterIds()));
}
