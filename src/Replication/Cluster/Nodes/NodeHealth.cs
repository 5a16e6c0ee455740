using Replication.Cluster.Placement;
using Replication.Raft;
using Replication.Raft.Primitives;

namespace Replication.Cluster.Nodes;

/// <summary>What one node knows about the condition of another, or its own.</summary>
/// <param name="Id">The node.</param>
/// <param name="Member">Its entry in the catalog's members; null if it has left them and still has replicas.</param>
internal sealed record NodeHealth(NodeId Id, RaftMember? Member)
{
    public bool IsReachable { get; init; }

    /// <summary>Gets whether no node has heard from it for <see cref="PlacementSettings.DeadAfter"/>.</summary>
    public bool IsDead { get; init; }

    public bool IsDraining { get; init; }

    /// <summary>Gets whether it is yet to be admitted. Its addition may still be refused or withdrawn.</summary>
    public bool IsJoining { get; init; }

    /// <summary>Gets whether nobody should wait for its return.</summary>
    public bool IsGone => IsDead || (IsDraining && !IsReachable);

    /// <summary>Gets the time since its last report to the observer.</summary>
    public TimeSpan Silence { get; init; }

    /// <summary>Gets its last report, however old.</summary>
    public NodeReport? Report { get; init; }

    public bool IsDiskFull { get; init; }

    /// <summary>Gets how many placed replicas its disk held at its last report.</summary>
    public int Replicas => Report?.Replicas ?? 0;

    /// <summary>Gets whether it may receive replicas and leaders.</summary>
    public bool IsUsable =>
        this is { Member.HoldsData: true, IsReachable: true, IsDiskFull: false, IsDraining: false, IsJoining: false };
}
