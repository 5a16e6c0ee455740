using Replication.Cluster.Placement;
using Replication.Raft;
using Replication.Raft.Primitives;

namespace Replication.Cluster.Nodes;

/// <summary>A node with its address, region and intended role.</summary>
internal sealed record NodeRecord(RaftMember Member, NodeState State)
{
    public NodeId Id => Member.Id;

    /// <summary>Gets the node whose place it takes as soon as it responds; none otherwise.</summary>
    public NodeId Replaces { get; init; }

    /// <summary>Gets the node that has taken its place; none if it was not replaced.</summary>
    public NodeId Successor { get; init; }

    /// <summary>Gets whether an operator has set its role. Spreading the voters then leaves it alone.</summary>
    public bool IsChosen { get; init; }

    /// <summary>Gets whether a recovery has given it up. Unlike other removed nodes, it can never return.</summary>
    public bool IsLost { get; init; }
}

/// <summary>The numbers are stored. <see cref="PlacementState.Draining"/> lists the draining nodes.</summary>
internal enum NodeState : byte
{
    /// <summary>Only the catalog has it, until it responds.</summary>
    Joining = 1,
    Active = 2,
    Removed = 3,

    /// <summary>It drains and leaves all groups. The catalog keeps its address and region until then.</summary>
    Leaving = 4,
}
