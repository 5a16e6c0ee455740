using System.Collections.Frozen;

namespace Replication.Geo.State;

/// <summary>What the guards of a node's groups need of the cluster's standby record.</summary>
/// <param name="Role">The cluster's role; null while its settings name a standby and it has none yet.</param>
/// <param name="Epoch">The cluster's epoch.</param>
/// <param name="Peer">The other cluster; null if there is none.</param>
internal sealed record ClusterRole(GeoRole? Role, long Epoch, ClusterAddress? Peer)
{
    public FrozenSet<string> Excluded { get; init; } = [];

    /// <summary>Gets the stores and logs that the source has, and that have no link here yet.</summary>
    public FrozenSet<string> Awaited { get; init; } = [];

    /// <summary>Gets the number of the current terms, which name the arbiter or none.</summary>
    public long Terms { get; init; }

    public bool HasArbiter { get; init; }

    /// <summary>Gets whether every group needs a lease, also one that does not say so yet.</summary>
    public bool IsArmed { get; init; }

    /// <summary>Gets whether this is a further standby, whose links the primary does not manage.</summary>
    public bool IsFollower { get; init; }
}
