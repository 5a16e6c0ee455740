namespace Replication.Geo;

/// <summary>What a cluster knows about itself and its standby or primary.</summary>
/// <param name="ClusterId">The cluster that was asked.</param>
/// <param name="Role">Its role; null while it has neither a standby nor a primary.</param>
/// <param name="Epoch">Rises with each change of the primary.</param>
/// <param name="Groups">Every store, log, partition and state machine of either cluster, in order of name.</param>
public sealed record StandbyStatus(Guid ClusterId, GeoRole? Role, long Epoch, IReadOnlyList<GroupCopy> Groups)
{
    /// <summary>Gets the name of the cluster that was asked; null if it has only an id.</summary>
    public string? Name { get; init; }

    /// <summary>Gets the other cluster; null if there is none.</summary>
    public ClusterAddress? Peer { get; init; }

    /// <summary>Gets the other cluster's name; null if it has none, or neither a contact nor the settings gave it.
    /// </summary>
    public string? PeerName { get; init; }

    /// <summary>Gets the other cluster's role at the last contact; null if there was none.</summary>
    public GeoRole? PeerRole { get; init; }

    /// <summary>Gets the other cluster's epoch at the last contact; null if there was none. Of two primaries, the one
    /// with the lower epoch has been replaced.</summary>
    public long? PeerEpoch { get; init; }

    /// <summary>Gets the time since the last contact; null if there was none since the node started.</summary>
    public TimeSpan? SinceContact { get; init; }

    /// <summary>Gets the arbiter; null for none.</summary>
    public LinkArbiter? Arbiter { get; init; }

    /// <summary>Gets whether the standby would take over by itself. That needs an arbiter, a first copy of every
    /// group, and a known lag within <see cref="LinkArbiter.MaxLag"/>.</summary>
    public bool FailsOverAutomatically { get; init; }

    /// <summary>Gets why the standby would not take over by itself; null if it would.</summary>
    public string? FailoverObstacle { get; init; }

    /// <summary>Gets whether this is a further standby, which follows the primary but cannot take over.</summary>
    public bool IsFollower { get; init; }

    /// <summary>Gets whether this cluster is saving its lost writes to follow the primary again.</summary>
    public bool IsFailingBack { get; init; }

    /// <summary>Gets whether the node that was asked accepts writes now.</summary>
    public bool AcceptsWrites { get; init; }

    /// <summary>Gets the excluded names.</summary>
    public IReadOnlyList<string> Excluded { get; init; } = [];

    /// <summary>Gets the worst recovery point of the groups that are not excluded; null if any of them has no
    /// copy, or an unknown recovery point.</summary>
    public TimeSpan? Rpo { get; init; }

    /// <summary>Gets what concerns the whole cluster and needs attention, each with its remedy.</summary>
    public IReadOnlyList<string> Problems { get; init; } = [];

    /// <summary>Gets the copies of deleted stores and logs that this cluster keeps, in order of name.</summary>
    public IReadOnlyList<KeptCopy> KeptCopies { get => field ?? []; init; }

    /// <summary>Gets the outboxes whose writes and events a failover can separate.</summary>
    public IReadOnlyList<UnprotectedOutbox> UnprotectedOutboxes { get; init; } = [];
}

/// <summary>One group of a cluster that has a standby.</summary>
/// <param name="Name">The group. A partition has its own entry.</param>
/// <param name="Kind">What it is.</param>
/// <param name="State">Whether the standby has a copy.</param>
public sealed record GroupCopy(string Name, GroupKind Kind, CopyState State)
{
    /// <summary>Gets why it has no copy, or what holds its copy up, and what to do; null if all is well.</summary>
    public string? Problem { get; init; }

    /// <summary>Gets its revision or last position in the cluster that was asked; null if unknown.</summary>
    public long? Revision { get; init; }

    /// <inheritdoc cref="LinkStatus.Lag"/>
    public long? Lag { get; init; }

    /// <inheritdoc cref="LinkStatus.Rpo"/>
    public TimeSpan? Rpo { get; init; }

    /// <summary>Gets the divergence reports that it keeps in the cluster that was asked.</summary>
    public IReadOnlyList<DivergenceReport> Reports { get; init; } = [];
}

/// <summary>Whether a group has a copy on the standby. The numbers are part of the wire format.</summary>
public enum CopyState
{
    /// <summary>The group has no leader, or the standby has not been heard from.</summary>
    Unknown = 0,

    /// <summary>The standby has a copy, as recent as its RPO says.</summary>
    Copied = 1,

    /// <summary>The first copy, or a failback, is under way.</summary>
    Copying = 2,

    /// <summary>It has no working copy until an operator acts.</summary>
    Unprotected = 3,

    /// <summary>It is excluded, is itself a copy from a third cluster, or exists only on the standby and is empty.
    /// </summary>
    Excluded = 4,
}

/// <summary>A store and the log of its outbox, of which only one has a working copy.</summary>
/// <param name="Store">The store.</param>
/// <param name="Log">The log.</param>
public sealed record UnprotectedOutbox(string Store, string Log);

/// <summary>The result of a cluster's switchover or failover.</summary>
/// <param name="Epoch">The new primary's epoch.</param>
/// <param name="Rpo">Only writes acknowledged within this time before the promotion, or after it by an isolated old
/// primary, can be missing. Zero for a switchover; null if unknown, or if a group had no copy.</param>
/// <param name="Unavailable">The groups that had no complete copy. Each serves nothing until it is filled or emptied.
/// </param>
public sealed record ClusterPromotion(long Epoch, TimeSpan? Rpo, IReadOnlyList<string> Unavailable);

/// <summary>The writes that one group lost. <see cref="GroupLinks.ReadDivergenceAsync"/> lists them.</summary>
/// <param name="Group">The store, log or partition.</param>
/// <param name="Report">Its report.</param>
public sealed record GroupDivergence(string Group, DivergenceReport Report);

/// <summary>The result of comparing one group in both clusters.</summary>
/// <param name="Group">The store, log or partition.</param>
/// <param name="Items">How many keys or records were found equal.</param>
/// <param name="Problem">Where the copies differ, or why they could not be compared; null if they are equal.</param>
public sealed record GroupComparison(string Group, long Items, string? Problem)
{
    /// <summary>Gets whether the copies were compared, and differ.</summary>
    public bool Differs { get; init; }
}
