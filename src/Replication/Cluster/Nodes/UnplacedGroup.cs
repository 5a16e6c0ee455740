using System.Collections.Immutable;
using Replication.Raft;
using Replication.Raft.Primitives;

namespace Replication.Cluster.Nodes;

/// <summary>A group that is on every node, unless the operator has chosen its members. Immutable.</summary>
/// <remarks>The controller claims each change before it makes it. Members that are neither <see cref="Members"/> nor
/// <see cref="Next"/> are therefore an operator's choice.</remarks>
internal sealed record UnplacedGroup(GroupId Id, string Name, bool IsPinned)
{
    /// <summary>Gets its first members, or those of the last report; nobody unless <see cref="IsKnown"/>.</summary>
    public Membership Members { get; init; } = Membership.None;

    /// <summary>Gets the one change that the leader of <see cref="ReportedAt"/> may make; null for none.</summary>
    public Membership? Next { get; init; }

    /// <summary>Gets a number that rises with every report.</summary>
    public long Generation { get; init; }

    /// <summary>Gets a committed entry at which it had <see cref="Members"/>; zero before the first report.</summary>
    public LogId ReportedAt { get; init; }

    /// <summary>Gets the members that must leave even if it is pinned, because their nodes were removed.</summary>
    public ImmutableSortedSet<NodeId> Evicted { get; init; } = [];

    /// <summary>Gets whether it has reported its members since it was recovered, or adopted as pinned.</summary>
    public bool IsKnown => Members.Members.Count > 0;

    /// <summary>Tells whether a node may be a member.</summary>
    public bool Lists(NodeId node) => Members.Find(node) is not null || Next?.Find(node) is not null;

    /// <summary>Tells whether a node has yet to leave it.</summary>
    public bool MustDrop(NodeId node) => Lists(node) && (!IsPinned || Evicted.Contains(node));
}
