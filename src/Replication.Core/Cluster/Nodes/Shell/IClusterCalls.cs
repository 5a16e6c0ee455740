using Replication.Hosting;
using Replication.Raft.Primitives;

namespace Replication.Cluster.Nodes.Shell;

/// <summary>The calls behind <see cref="ClusterAdmin"/>, on a host or over the network. All are idempotent.</summary>
internal interface IClusterCalls
{
    /// <summary>Reads the placement. With <paramref name="balance"/>, its pending moves are those of a rebalance.
    /// </summary>
    Task<ClusterPlacement> ReadAsync(bool balance, CancellationToken token);

    /// <summary>Gets one node's copy of the placement, which needs no quorum.</summary>
    Task<ClusterPlacement> ReadStaleAsync(CancellationToken token);

    Task AddAsync(ClusterMember node, CancellationToken token);

    Task<bool> RemoveAsync(NodeId node, CancellationToken token);

    Task ChangeAsync(MembershipChange change, CancellationToken token);

    Task SetDrainingAsync(NodeId node, bool isDraining, CancellationToken token);

    Task SetRebalancingAsync(bool isRebalancing, CancellationToken token);
}
