using Replication.Cluster.Placement;
using Replication.Cluster.Placement.Planning;
using Replication.Hosting;
using Replication.Raft;
using Replication.Raft.Primitives;
using Replication.Transport;

namespace Replication.Cluster.Nodes;

/// <summary>Plans changes of the node list, and the steps by which the catalog and the unplaced groups follow it. It
/// changes nothing, so the controller and an operator's call both use it.</summary>
internal sealed class NodePlan(PlacementView view, IPlacementNode node, PlacementSettings settings)
{
    public PlacementView View => view;

    public Roster Roster => view.State.Roster;

    /// <summary>Gets the node list.</summary>
    public Membership Nodes => field ??= Roster.ActiveMembers();

    /// <summary>Gets the commit rules that the node list must satisfy.</summary>
    public CopyRule[] Rules =>
    [
        .. Unpinned.Select(group => settings.CommitRuleOf(group.Name))
            .Append(node.CatalogStatus?.CommitRule ?? CopyRule.Majority).Distinct(),
    ];

    private IEnumerable<UnplacedGroup> Unpinned => Roster.Groups.Values.Where(group => !group.IsPinned);

    /// <summary>Names an unpinned group whose residency rules exclude a node; null if there is none.</summary>
    public string? GroupThatExcludes(NodeId id) =>
        Unpinned.FirstOrDefault(group => !node.AllowsPlacement(group.Name, id))?.Name;

    /// <summary>Names a pinned group that could not commit a write without a node; null if there is none.</summary>
    public string? GroupThatCannotLose(NodeId id) => Roster.Groups.Values.FirstOrDefault(group =>
        group.IsPinned && !group.Evicted.Contains(id) && VoterChoice.Among(
            group.Members.Members, group.Members, each => view.HealthOf(each).IsReachable,
            view.State.Draining.Contains, settings.CommitRuleOf(group.Name))
        .Remove(group.Members.Members, id) is null)?.Name;

    /// <summary>Finds a node that the cluster has or had, or that only some groups have.</summary>
    public NodeRecord? Find(NodeId id) => Roster.Find(id) ?? Roster.Groups.Values
        .Select(group => group.Members.Find(id)).OfType<RaftMember>()
        .Select(member => new NodeRecord(member, NodeState.Removed)).FirstOrDefault();

    /// <summary>Plans to add a node, in the place of another unless that is none.</summary>
    public ChangeNodes Add(RaftMember added, NodeId replaces)
    {
        NodeRecord record = Roster.Find(added.Id) is { State: NodeState.Active } known
            ? known
            : new(added.HoldsData ? MemberLists.AsLearner(added) : added, NodeState.Joining);
        return record.State == NodeState.Active && replaces.IsNone
            ? Roster.ChangeTo(Grown(Nodes.Members))
            : new(Roster.Generation, [record with { Replaces = replaces }]);
    }

    /// <summary>Tells why a node that is connected must not be admitted; null if it may be.</summary>
    public string? ProblemOf(NodeRecord added) =>

        // Only the node's contacts know the address that it announces. Other nodes and clients could not reach it.
        (node.Transport as IFallbackTransport)?.FallbackAddressOf(added.Id) is { } actual && added.Member.HoldsData
            ? $"Node {added.Id} does not respond at {added.Member.Address}, but at {actual}. Check the address."
        : node.Transport.IsOlderThan(added.Id, view.State.Level)
            ? $"Node {added.Id} runs an older release. Upgrade it, and add it again."
        : added.Replaces.IsNone || !added.Member.HoldsData ? null
        : view.State.Draining.Contains(added.Id)
            ? $"Node {added.Id} is draining. Run 'replication node drain {added.Id} --cancel' first."
        : GroupThatExcludes(added.Id) is { } group
            ? $"The residency rules of '{group}' exclude node {added.Id}. Use a node in an allowed region."
        : null;

    /// <summary>Plans to give a node that has responded its role; null if it cannot take the other's place.</summary>
    public ChangeNodes? Admit(NodeRecord added)
    {
        RaftMember[] joined = [.. Nodes.Members.Where(member => member.Id != added.Id), added.Member];
        RaftMember[]? members = Nodes.Find(added.Replaces) is { } old ? Replaced(old, added.Member, joined)
            : MemberLists.IsValid(joined) ? Grown(joined) : null;
        if (members is null)
        {
            return null;
        }

        ChangeNodes change = Leave(added.Replaces, members, added.Id);
        NodeRecord admitted = new(Array.Find(members, member => member.Id == added.Id), NodeState.Active);
        return change with { Nodes = [.. change.Nodes.Where(each => each.Id != added.Id), admitted] };
    }

    /// <summary>Plans to remove a node; null if the others could not commit a write.</summary>
    public ChangeNodes? Remove(NodeId id) => ChoiceAmong(Nodes.Members).Remove(Nodes.Members, id) is { } rest
        ? Leave(id, rest, Roster.Find(id)?.Successor ?? NodeId.None)
        : null;

    /// <summary>Plans to spread the voters over the regions.</summary>
    public ChangeNodes Spread() => Roster.ChangeTo(ChoiceAmong(Nodes.Members).Spread(Nodes.Members, IsChosen));

    /// <summary>Gets the members that the catalog should have: the node list, and those that join or leave.</summary>
    public RaftMember[] CatalogMembers(Membership present) =>
    [
        .. Nodes.Members.Where(member => member.Votes || present.Find(member.Id) is not null || !IsAbsent(member.Id))
            .Concat(Roster.Nodes.Values
                .Where(each => each.Member.HoldsData && (each.State == NodeState.Joining
                    || (each.State == NodeState.Leaving && present.Find(each.Id) is not null)))
                .Select(each => MemberLists.AsLearner(each.Member)))
            .Take(Membership.MembersMax).OrderBy(member => member.Id),
    ];

    /// <summary>Gets the catalog's next members, which are the present ones if it cannot or need not change.</summary>
    public RaftMember[] StepOfCatalog(GroupStatus status, out string? obstacle) =>
        StepTo(status, CatalogMembers(status.Raft.Membership), isCatalog: true, out obstacle);

    /// <summary>Gets a group's next members, which are the present ones if it cannot or need not change.</summary>
    public RaftMember[] StepOf(UnplacedGroup group, GroupStatus status, RaftMember[]? healed, out string? obstacle)
    {
        Membership present = status.Raft.Membership;
        RaftMember[]? wanted = group.IsPinned ? healed ?? WithoutEvicted(group, status) :
        [
            .. Nodes.Members,
            .. present.Members.Where(member => !member.Votes && Roster.Find(member.Id)?.State == NodeState.Joining),
        ];
        if (wanted is null || !MemberLists.IsValid(wanted))
        {
            obstacle = "It would have too few voters with data to commit a write. Add a member first.";
            return [.. present.Members];
        }

        RaftMember[] excluded =
        [
            .. wanted.Where(member => member.HoldsData
                && (present.Find(member.Id) is null || (member.Votes && !present.IsVoter(member.Id)))
                && !node.AllowsPlacement(group.Name, member.Id)),
        ];
        wanted = excluded.Any(member => member.Votes) ? [.. present.Members] : [.. wanted.Except(excluded)];
        RaftMember[] next = StepTo(status, wanted, isCatalog: false, out obstacle);
        obstacle ??= excluded is [var first, ..]
            ? $"Its residency rules exclude node {first.Id}, or its leader cannot reach that node."
            : null;
        return next;
    }

    private RaftMember[] StepTo(GroupStatus status, RaftMember[] wanted, bool isCatalog, out string? obstacle)
    {
        Membership present = status.Raft.Membership;

        // Raft adds a witness only if the other voters are a majority. One that must wait delays no learner.
        RaftMember[] added = Array.FindAll(wanted, member => !member.HoldsData && present.Find(member.Id) is null);
        RaftMember[] waiting = present.Members.VoterIds().Except(wanted.VoterIds()).Any() ? []
            : [.. added.Skip(wanted.VoterIds().Count() - added.Length - 1)];
        RaftMember[] next = MemberLists.NextStep(present.Members, [.. wanted.Except(waiting)]);
        if (waiting is [var witness, ..] && next.SequenceEqual(present.Members))
        {
            obstacle = $"Witness {witness.Id} needs another voter with data. Add a node.";
            return next;
        }

        bool dropsWorkingVoter =
            present.Members.VoterIds().Except(next.VoterIds()).Any(id => MembershipDriver.IsActive(status, id));
        obstacle = next.Select(ObstacleOf).FirstOrDefault(text => text is not null);
        return obstacle is null ? next : [.. present.Members];

        string? ObstacleOf(RaftMember member) =>
            present.Find(member.Id) is { } old && old.HoldsData != member.HoldsData
                ? $"Node {member.Id} cannot change to or from a witness."
            : !member.Votes || present.IsVoter(member.Id) ? null
            : view.State.Draining.Contains(member.Id) && !(isCatalog && IsChosen(member.Id))
                ? $"Node {member.Id} is to vote, but it is draining. Remove it, or cancel its drain."

            // A witness is never a learner, so no probe covers it.
            : !member.HoldsData && dropsWorkingVoter && !isCatalog && !view.HealthOf(member.Id).IsReachable
                ? $"Witness {member.Id} does not respond."
            : null;
    }

    private RaftMember[]? WithoutEvicted(UnplacedGroup group, GroupStatus status)
    {
        Membership present = status.Raft.Membership;
        VoterChoice choice = VoterChoice.Among(
            present.Members, present, id => MembershipDriver.IsActive(status, id), view.State.Draining.Contains,
            status.CommitRule);
        RaftMember[]? members = [.. present.Members];
        foreach (NodeId gone in present.Ids().Where(group.Evicted.Contains))
        {
            members = members is null ? null
                : SuccessorOf(gone) is { } successor ? choice.Replace(members, gone, successor)
                : choice.Remove(members, gone);
        }

        return members;
    }

    // The successor may itself have been replaced by now.
    private RaftMember? SuccessorOf(NodeId id)
    {
        for (int left = Roster.Nodes.Count; left > 0 && Roster.Find(id) is { } old; left--)
        {
            id = old.Successor;
            if (Nodes.Find(id) is { } successor)
            {
                return successor;
            }
        }

        return null;
    }

    private ChangeNodes Leave(NodeId id, RaftMember[] members, NodeId successor)
    {
        ChangeNodes change = Roster.ChangeTo(members) with { Evicted = id };
        if (Find(id) is not { IsLost: false } old)
        {
            return change;
        }

        NodeState state = old.State == NodeState.Removed ? NodeState.Removed : NodeState.Leaving;
        NodeRecord leaving = new(old.Member, state) { Successor = successor };
        return change with { Nodes = [.. change.Nodes.Where(each => each.Id != id), leaving] };
    }

    // A successor in another region must not cost the cluster a region that a learner could keep.
    private RaftMember[]? Replaced(RaftMember old, RaftMember successor, RaftMember[] joined)
    {
        VoterChoice choice = ChoiceAmong(joined);
        RaftMember[]? members = choice.Replace(Nodes.Members, old.Id, successor);
        return members is null || !old.Votes || old.Region == successor.Region
            ? members
            : choice.Spread(members, id => id == successor.Id || IsChosen(id));
    }

    private RaftMember[] Grown(IReadOnlyList<RaftMember> members) =>
        ChoiceAmong(members).GrowAndSpread(members, IsChosen);

    private VoterChoice ChoiceAmong(IReadOnlyList<RaftMember> members) => VoterChoice.Among(
        members,
        Nodes,
        id => view.HealthOf(id) is { IsReachable: true } health
            && (Nodes.IsVoter(id) || (!health.IsDiskFull && GroupThatExcludes(id) is null)),
        view.State.Draining.Contains,
        Rules);

    private bool IsChosen(NodeId id) => Roster.Find(id) is { IsChosen: true };

    // An operator has added it to the groups, and it has not connected. It may not exist, or run an older release.
    private bool IsAbsent(NodeId id) => id != node.Id
        && (!node.Transport.IsConnectedTo(id) || node.Transport.LevelOf(id) < view.State.Level)
        && Roster.Groups.Values.Any(group => group.Lists(id));
}
