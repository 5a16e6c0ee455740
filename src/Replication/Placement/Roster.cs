using System.Collections.Immutable;
using Replication.Primitives;
using Replication.Raft.Members;
using Replication.Raft.Primitives;

namespace Replication.Placement;

/// <summary>The nodes of a cluster at <see cref="ClusterLevel.Record"/>, and its unplaced groups. Immutable.</summary>
internal sealed record Roster
{
    public static Roster Empty { get; } = new();

    /// <summary>Gets every node that the record has known, so that no id is used twice.</summary>
    public ImmutableSortedDictionary<NodeId, NodeRecord> Nodes { get; init; } =
        ImmutableSortedDictionary<NodeId, NodeRecord>.Empty;

    /// <summary>Gets the groups that are on every node or pinned, by the value of their id.</summary>
    public ImmutableSortedDictionary<long, UnplacedGroup> Groups { get; init; } =
        ImmutableSortedDictionary<long, UnplacedGroup>.Empty;

    /// <summary>Creates the roster of a cluster that passes the gate with these members of its catalog.</summary>
    public static Roster Of(Membership nodes) => new()
    {
        Nodes = nodes.Members.ToImmutableSortedDictionary(node => node.Id, node => new NodeRecord(node, NodeState.Active)),
    };

    /// <summary>Tells whether a new group may start with these members.</summary>
    public bool Admits(Membership founders) =>
        founders.Members.All(member => Nodes.GetValueOrDefault(member.Id) is not { State: NodeState.Removed });

    public Roster Add(UnplacedGroup group) => this with { Groups = Groups.SetItem(group.Id.Value, group) };

    public Roster Remove(GroupId group) => this with { Groups = Groups.Remove(group.Value) };
}

/// <summary>A node with its address, region and role.</summary>
internal sealed record NodeRecord(RaftMember Member, NodeState State);

/// <summary>A group that is on every node, unless the operator has chosen its members.</summary>
internal sealed record UnplacedGroup(GroupId Id, string Name, bool IsPinned);

/// <summary>The numbers are stored. <see cref="PlacementState.Draining"/> lists the draining nodes.</summary>
internal enum NodeState : byte
{
    Joining = 1,
    Active = 2,
    Removed = 3,
}
