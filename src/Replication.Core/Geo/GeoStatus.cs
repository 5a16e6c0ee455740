namespace Replication.Geo;

/// <summary>The part that a cluster has in a linked group. The numbers are part of the format.</summary>
public enum GeoRole
{
    /// <summary>Accepts writes. A group without links is a primary.</summary>
    Primary = 0,

    /// <summary>Copies the primary and serves reads.</summary>
    Standby = 1,

    /// <summary>Has stopped accepting writes for a switchover.</summary>
    Draining = 2,

    /// <summary>Was replaced, and may have writes that the new primary lacks. It waits for a failback.</summary>
    Fenced = 3,
}

/// <summary>What one node knows about the links of a group.</summary>
/// <param name="ClusterId">The node's cluster.</param>
/// <param name="Role">That cluster's role.</param>
/// <param name="Epoch">Rises with each change of the primary.</param>
/// <param name="Revision">The node's revision, or the last position of a log.</param>
/// <param name="IsSeeding">Whether the cluster is copying a snapshot, or still has to.</param>
/// <param name="Links">The links.</param>
/// <param name="Reports">The divergence reports that the cluster keeps.</param>
public sealed record GeoStatus(
    Guid ClusterId, GeoRole Role, long Epoch, long Revision, bool IsSeeding, IReadOnlyList<LinkStatus> Links,
    IReadOnlyList<DivergenceReport> Reports)
{
    /// <summary>Gets the store's active-active link; null if it has none.</summary>
    public ActiveActiveStatus? ActiveActive { get; init; }
}

/// <summary>What one node knows about a link.</summary>
/// <param name="Name">The link's name.</param>
/// <param name="Peer">The cluster at the other end.</param>
public sealed record LinkStatus(string Name, ClusterAddress Peer)
{
    /// <summary>Gets the other cluster's role at the last contact; null if there was none.</summary>
    public GeoRole? PeerRole { get; init; }

    /// <inheritdoc cref="LinkDefinition.Prefix"/>
    public ReadOnlyMemory<byte> Prefix { get; init; }

    /// <inheritdoc cref="LinkDefinition.Arbiter"/>
    public LinkArbiter? Arbiter { get; init; }

    /// <summary>Gets whether it belongs to a standby cluster, whose commands change its role.</summary>
    public bool IsManaged { get; init; }

    /// <summary>Gets whether the link is paused.</summary>
    public bool IsPaused { get; init; }

    /// <summary>Gets how many revisions the standby is behind, as of the last contact; null if unknown.</summary>
    public long? Lag { get; init; }

    /// <summary>Gets the recovery point: the standby has every write acknowledged at least this long ago. Null if
    /// unknown, as after a restart without contact.</summary>
    public TimeSpan? Rpo { get; init; }

    /// <summary>Gets the time since the last contact; null if there was none since the node started.</summary>
    public TimeSpan? SinceContact { get; init; }

    /// <summary>Gets what currently keeps the link from working; null if nothing is known to.</summary>
    public string? Error { get; init; }
}

/// <summary>The result of a switchover or failover.</summary>
/// <param name="Epoch">The new primary's epoch.</param>
/// <param name="Cut">The last revision that it took over.</param>
/// <param name="Rpo">Only writes acknowledged within this time before the promotion, or after it by an isolated old
/// primary, can be missing. Zero for a switchover; null if unknown.</param>
public sealed record Promotion(long Epoch, long Cut, TimeSpan? Rpo);
