using System.Collections.Immutable;
using Replication.Cluster.Placement.Planning;
using Replication.Raft;
using Replication.Raft.Primitives;

namespace Replication.Cluster.Nodes;

/// <summary>The nodes of a cluster with the record, and its unplaced groups. Immutable.</summary>
internal sealed record Roster
{
    public static Roster Empty { get; } = new();

    /// <summary>Gets every node that the record has known, so that no id is used twice.</summary>
    public ImmutableSortedDictionary<NodeId, NodeRecord> Nodes { get; init; } =
        ImmutableSortedDictionary<NodeId, NodeRecord>.Empty;

    /// <summary>Gets the groups that are on every node or pinned, by the value of their id.</summary>
    public ImmutableSortedDictionary<long, UnplacedGroup> Groups { get; init; } =
        ImmutableSortedDictionary<long, UnplacedGroup>.Empty;

    /// <summary>Gets a number that rises when nodes, drains or pins change, and so voids what was planned before.
    /// </summary>
    public long Generation { get; init; }

    /// <summary>Gets the incarnation of the cluster that the node list describes.</summary>
    public int Incarnation { get; init; }

    /// <summary>Gets the nodes that an operator has changed in some groups, but not yet in all.</summary>
    public ImmutableSortedSet<NodeId> Edited { get; init; } = [];

    /// <summary>Gets the leaders that operators have chosen for placed groups since the last rebalance.</summary>
    public ImmutableSortedDictionary<long, NodeId> Leaders { get; init; } =
        ImmutableSortedDictionary<long, NodeId>.Empty;

    /// <summary>Gets the ids that were given to empty nodes, whether or not those then joined.</summary>
    public ImmutableSortedDictionary<NodeId, NodeReservation> Reserved { get; init; } =
        ImmutableSortedDictionary<NodeId, NodeReservation>.Empty;

    /// <summary>Creates the roster of a cluster that passes the gate with these members of its catalog.</summary>
    public static Roster Of(Membership nodes) => new()
    {
        Nodes = nodes.Members
            .ToImmutableSortedDictionary(node => node.Id, node => new NodeRecord(node, NodeState.Active)),
    };

    public NodeRecord? Find(NodeId node) => Nodes.GetValueOrDefault(node);

    public UnplacedGroup? Find(GroupId group) => Groups.GetValueOrDefault(group.Value);

    public IEnumerable<NodeRecord> NodesIn(NodeState state) => Nodes.Values.Where(node => node.State == state);

    /// <summary>Gets the node list: the members that every unpinned group should have.</summary>
    public Membership ActiveMembers() => new(NodesIn(NodeState.Active).Select(node => node.Member));

    /// <summary>Tells whether a new group may start with these members.</summary>
    public bool Admits(Membership founders) =>
        founders.Members.All(member => Find(member.Id) is not { State: NodeState.Removed });

    /// <summary>Adds a group. Unless it names its first members, they are the node list, or unknown if it is
    /// pinned.</summary>
    public Roster Add(UnplacedGroup group) => With(group with
    {
        Members = group.IsKnown || group.IsPinned ? new(group.Members.Members) : ActiveMembers(),
        Evicted = [.. group.Members.Ids().Where(id => Find(id) is { State: NodeState.Leaving })],
    });

    public Roster Remove(GroupId group) =>
        Find(group) is null ? this : this with { Groups = Groups.Remove(group.Value), Edited = [] };

    public Roster With(UnplacedGroup group) => this with { Groups = Groups.SetItem(group.Id.Value, group) };

    /// <summary>Gets the command that makes these members the node list. The other active nodes leave.</summary>
    public ChangeNodes ChangeTo(IReadOnlyList<RaftMember> members, bool isChosen = false) => new(
        Generation,
        [
            .. from member in members
               let old = Find(member.Id) is { State: NodeState.Active or NodeState.Joining } known ? known : null
               where old is not { State: NodeState.Active } || old.Member != member
               select new NodeRecord(member, NodeState.Active)
               {
                   Replaces = old?.Replaces ?? NodeId.None,
                   IsChosen = old?.Member.Role == member.Role ? old.IsChosen : isChosen,
               },
            .. NodesIn(NodeState.Active).Where(node => !members.Any(member => member.Id == node.Id))
                .Select(node => new NodeRecord(node.Member, NodeState.Leaving)),
        ]);

    /// <summary>Returns this instance if the change is obsolete, or its nodes could not form a group.</summary>
    public Roster Apply(ChangeNodes change)
    {
        Roster next = With(change.Nodes);
        if (change.Generation != Generation || change.Nodes.Any(node => Find(node.Id) is { IsLost: true })
            || !MemberLists.IsValid([.. next.NodesIn(NodeState.Active).Select(node => node.Member)]))
        {
            return this;
        }

        NodeId[] staying = [.. change.Nodes.Where(node => node.State <= NodeState.Active).Select(node => node.Id)];
        return Groups.Values.Where(group => Evicts(group) || group.Evicted.Overlaps(staying)).Aggregate(
            next,
            (roster, group) => roster.With(group with
            {
                Evicted = group.Evicted.Except(staying).Union(Evicts(group) ? [change.Evicted] : []),
            }));

        bool Evicts(UnplacedGroup group) => !change.Evicted.IsNone && (!group.IsKnown || group.Lists(change.Evicted));
    }

    /// <summary>Leaves one node. The others may be added again, with empty disks.</summary>
    public Roster Apply(RecoverRoster recovery) => recovery.Incarnation <= Incarnation ? this : Groups.Values.Aggregate(
        With(Nodes.Values.Select(node => new NodeRecord(node.Member, NodeState.Removed) { IsLost = node.IsLost }))
            .With([new NodeRecord(recovery.Survivor with { Role = MemberRole.Voter }, NodeState.Active)]) with
        {
            Incarnation = recovery.Incarnation,
            Edited = [],
        },
        (roster, group) => roster.Add(new(group.Id, group.Name, false) { Generation = group.Generation + 1 }));

    /// <summary>Gives nodes up for good. They leave every group, and learners take their votes.</summary>
    /// <param name="lost">The nodes.</param>
    /// <param name="recovered">The groups whose members the recovery has set. That is no operator's choice.</param>
    /// <param name="isDraining">Tells whether a node must not gain a vote.</param>
    public Roster Lose(IEnumerable<NodeId> lost, IEnumerable<GroupId> recovered, Func<NodeId, bool> isDraining)
    {
        (ImmutableSortedSet<NodeId> gone, HashSet<GroupId> reset) = ([.. lost], [.. recovered]);
        Roster next = With(gone.Select(id => new NodeRecord(Find(id)?.Member ?? new(id), NodeState.Removed)
        {
            IsLost = true,
        }));

        // If no active node with data is left, those that were joining or leaving are all that the cluster has.
        bool hasData = next.NodesIn(NodeState.Active).Any(node => node.Member.HoldsData);
        RaftMember[] left =
        [
            .. next.Nodes.Values.Where(node => node.State == NodeState.Active
                || (!hasData && node is { State: not NodeState.Removed, Member.HoldsData: true }))
                .Select(node => node.Member),
        ];
        int votes = ActiveMembers().Members.VoterIds().Count();
        next = next.With(next.ChangeTo(VoterChoice.Refill(left, votes, isDraining)).Nodes);
        return Groups.Values.Aggregate(next with { Edited = [] }, (roster, group) => roster.With(
            reset.Contains(group.Id)
                ? new(group.Id, group.Name, group.IsPinned) { Generation = group.Generation + 1, Evicted = gone }
                : group with { Evicted = group.Evicted.Union(gone) }));
    }

    private Roster With(IEnumerable<NodeRecord> nodes) => this with
    {
        Nodes = Nodes.SetItems(nodes.Select(node => KeyValuePair.Create(node.Id, node))),
        Edited = Edited.Except(nodes.Select(node => node.Id)),
        Generation = Generation + 1,
    };
}
