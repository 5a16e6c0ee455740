using Replication.Cluster.Placement;
using Replication.Raft;
using Replication.Raft.Primitives;

namespace Replication.Cluster.Nodes;

/// <summary>A command that only a cluster with the record accepts.</summary>
internal abstract record RosterCommand : PlacementCommand;

/// <summary>Changes the node list, if <see cref="Roster.Generation"/> is unchanged.</summary>
/// <param name="Generation">The generation that the change was planned for.</param>
/// <param name="Nodes">The new records of the nodes that change.</param>
/// <param name="Evicted">A node that also leaves the pinned groups; none if they keep their members.</param>
internal sealed record ChangeNodes(long Generation, IReadOnlyList<NodeRecord> Nodes, NodeId Evicted = default)
    : RosterCommand;

/// <summary>Records an unplaced group's committed members, and claims its next change for the leader of a term.
/// </summary>
/// <param name="Group">The group.</param>
/// <param name="Generation">The <see cref="UnplacedGroup.Generation"/> that the leader has seen.</param>
/// <param name="At">A committed entry of the leader's term with these members.</param>
/// <param name="Members">The members.</param>
internal sealed record ReportMembers(GroupId Group, long Generation, LogId At, Membership Members) : RosterCommand
{
    /// <summary>Gets the members that the leader wants to propose; null if it claims nothing.</summary>
    public Membership? Next { get; init; }

    /// <summary>Gets the <see cref="Roster.Generation"/> that <see cref="Next"/> was planned for.</summary>
    public long NodesGeneration { get; init; }

    /// <summary>Gets whether an operator has taken the previously claimed change back.</summary>
    public bool IsReverted { get; init; }

    /// <summary>Gets the groups that the leader's node cannot run. A change to all others is one to all groups.
    /// </summary>
    public IReadOnlyList<GroupId> Dormant { get; init; } = [];
}

/// <summary>Lets a pinned group follow the node list again.</summary>
internal sealed record Unpin(GroupId Group) : RosterCommand;

/// <summary>Records a quorum recovery, after which one node is the only member of every unplaced group.</summary>
internal sealed record RecoverRoster(RaftMember Survivor, int Incarnation) : RosterCommand;

/// <summary>Spreads the leaders of the partitioned stores that have a replica on a node that has restarted.</summary>
internal sealed record SpreadLeaders(NodeId Node) : RosterCommand;

/// <summary>Records that an operator has made a node the leader of a placed group.</summary>
internal sealed record ChooseLeader(GroupId Group, NodeId Node) : RosterCommand;
