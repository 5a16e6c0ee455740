using System.Collections.Frozen;
using System.Text.Json.Serialization;
using Replication.Geo;
using Replication.Geo.State;
using Replication.Primitives;

namespace Replication.Cluster.Standby;

/// <summary>A cluster's part in a pair of primary and standby. It changes only by compare-and-set on its version.
/// </summary>
/// <param name="Version">Counts the changes; 0 before the first.</param>
/// <param name="Pair">A random number that the clusters share, and that outlives the pair on its primary. It is 0 in a
/// record that has only exclusions.</param>
/// <param name="Role">The role.</param>
/// <param name="Epoch">The highest epoch known.</param>
internal sealed record StandbyRecord(long Version, long Pair, GeoRole Role, long Epoch)
{
    public static StandbyRecord None { get; } = new(0, 0, GeoRole.Primary, 1);

    /// <summary>Gets where the other cluster reaches this one.</summary>
    public ClusterAddress? Self { get; init; }

    /// <summary>Gets the other cluster; for a follower, the primary.</summary>
    public ClusterAddress? Peer { get; init; }

    /// <summary>Gets the cluster that may replace a follower's primary.</summary>
    public ClusterAddress? Successor { get; init; }

    /// <summary>Gets whether this is a further standby. The primary knows it only by its links.</summary>
    public bool IsFollower { get; init; }

    /// <summary>Gets whether an operator has ended the pair. The record stays to fence a predecessor, and to keep the
    /// settings from pairing the cluster again.</summary>
    public bool IsDeleted { get; init; }

    /// <summary>Gets whether the cluster has the id or addresses of one of a pair, but not its history, as after a
    /// restore. It is fenced, and has a pair of its own so that it cannot act for that cluster.</summary>
    public bool IsStranger { get; init; }

    public StandbyTerms Terms { get; init; } = StandbyTerms.None;

    /// <summary>Gets whether a standby may take over by itself under these terms. A primary is armed before its
    /// standby, and then serves no group without a lease.</summary>
    public bool IsArmed { get; init; }

    public string[] Excluded { get; init; } = [];

    /// <summary>Gets how often the exclusions have changed in either cluster.</summary>
    public long ExclusionsVersion { get; init; }

    /// <summary>Gets the source's stores and logs that have no link here yet.</summary>
    public ListedStore[] Awaited { get; init; } = [];

    /// <summary>Gets what the standby cannot copy, so that it can tell while the primary is down.</summary>
    public CopyGap[] Gaps { get; init; } = [];

    /// <summary>Gets the switchover for which the cluster is draining.</summary>
    public long Attempt { get; init; }

    /// <summary>Gets the last switchover that is over. No attempt up to it can promote this cluster.</summary>
    public long Abandoned { get; init; }

    /// <summary>Gets the failover that has begun. While there is one, the cluster promises nothing.</summary>
    public FailoverClaim? Claim { get; init; }

    /// <summary>Gets how a primary became one; null if it always was.</summary>
    public PromotionRecord? Promotion { get; init; }

    /// <summary>Gets whether an operator promoted it without the arbiter, which has not been told yet.</summary>
    public bool IsLeaseWaived { get; init; }

    /// <summary>Gets whether groups may move what the primary lacks into reports.</summary>
    public bool IsFailingBack { get; init; }

    [JsonIgnore]
    public bool IsPaired => Peer is not null && !IsDeleted;

    [JsonIgnore]
    public bool IsSource => Role is GeoRole.Primary or GeoRole.Draining;

    public bool Excludes(string group) =>
        Excluded.Length > 0 && NameSets.Of(Excluded).Contains(PartitionName.StoreOf(group));

    public bool Awaits(string group) =>
        Awaited.Length > 0 && NameSets.Of(Awaited).Contains(PartitionName.StoreOf(group));

    public ClusterRole ToRole() => new(Role, Epoch, IsPaired ? Peer : null)
    {
        Excluded = Excluded.ToFrozenSet(StringComparer.Ordinal),
        Awaited = Awaited.Select(store => store.Name).ToFrozenSet(StringComparer.Ordinal),
        Terms = Terms.Number,
        HasArbiter = Terms.Arbiter is not null,
        IsArmed = IsArmed,
        IsFollower = IsFollower,
    };
}

/// <summary>Which arbiter the clusters use.</summary>
/// <param name="Number">Rises with each change.</param>
/// <param name="Id">Names the lease at the arbiter, and is new with each change.</param>
/// <param name="Arbiter">The arbiter; null for none.</param>
internal sealed record StandbyTerms(long Number, long Id, LinkArbiter? Arbiter)
{
    public static StandbyTerms None { get; } = new(0, 0, null);

    /// <summary>Gets the <see cref="GeoState.LeaseTerms"/> of a primary's groups.</summary>
    [JsonIgnore]
    public long Marker => Arbiter is null ? 0 : Number;
}

/// <summary>A failover that waits for the arbiter's grant and the end of the promises.</summary>
/// <param name="Epoch">The epoch that it claims.</param>
/// <param name="IsForced">Whether the arbiter is told to refuse renewals.</param>
internal sealed record FailoverClaim(long Epoch, bool IsForced);

/// <param name="Attempt">The switchover; 0 for a failover.</param>
/// <param name="Rpo">The worst recovery point at the time; null if unknown.</param>
/// <param name="Leased">The stores whose leases a switchover hands over.</param>
internal sealed record PromotionRecord(long Attempt, TimeSpan? Rpo, string[] Leased);

/// <summary>A store, log or state machine of a cluster.</summary>
internal sealed record ListedStore(string Name, GroupKind Kind, int? Partitions = null, int? Replicas = null)
{
    [JsonIgnore]
    public string[] Groups => Partitions is int count ? PartitionName.GroupsOf(Name, count) : [Name];
}

/// <summary>Why a store cannot be copied, and what to do.</summary>
internal sealed record CopyGap(ListedStore Store, string Reason)
{
    /// <summary>Gets whether the standby has the copy of another store under its name, which a failover must not
    /// serve. Needs <c>Feature.KeptCopies</c>.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool IsReplaced { get; init; }
}
