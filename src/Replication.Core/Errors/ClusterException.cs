namespace Replication;

/// <summary>The cluster could not add, drain or remove a node, or move its replicas.</summary>
/// <param name="error">Why.</param>
/// <param name="message">What failed, and what to do.</param>
public sealed class ClusterException(ClusterError error, string message) : ReplicationException(message)
{
    /// <summary>Gets why the call failed.</summary>
    public ClusterError Error => error;
}

/// <summary>The reason of a <see cref="ClusterException"/>.</summary>
public enum ClusterError
{
    /// <summary>A reason that this release does not know.</summary>
    None = 0,

    /// <summary>The node is not in the cluster.</summary>
    UnknownNode = 1,

    /// <summary>The node still holds replicas. Drain it first.</summary>
    NodeNotEmpty = 2,

    /// <summary>The state of the cluster does not allow the change.</summary>
    Refused = 3,

    /// <summary>The remaining replicas cannot move now. A drain continues once the cause is removed.</summary>
    Blocked = 4,

    /// <summary>Another caller canceled the drain or the rebalance.</summary>
    Canceled = 5,
}
