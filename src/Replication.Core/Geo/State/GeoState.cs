using System.Text.Json.Serialization;
using Replication.Geo.Merging;

namespace Replication.Geo.State;

/// <summary>The replicated role and links of a group. It changes only by compare-and-set on its version.</summary>
/// <param name="Version">Counts the changes; 0 for a group that never had a link.</param>
/// <param name="Role">The role.</param>
/// <param name="Epoch">The highest epoch known. A primary that learns of a higher one is fenced.</param>
/// <param name="Links">The links.</param>
/// <param name="Reports">The finished divergence reports.</param>
internal sealed record GeoState(
    [property: JsonPropertyName("Version")] long Version,
    [property: JsonPropertyName("Role")] GeoRole Role,
    [property: JsonPropertyName("Epoch")] long Epoch,
    [property: JsonPropertyName("Links")] Link[] Links,
    [property: JsonPropertyName("Reports")] DivergenceReport[] Reports)
{
    public static GeoState None { get; } = new(0, GeoRole.Primary, 1, [], []);

    /// <summary>Gets the first state of a restored copy: a standby that never had a link. Its promotion leads to
    /// <see cref="None"/>.</summary>
    public static GeoState Restoring { get; } = None with { Role = GeoRole.Standby };

    [JsonIgnore]
    public bool IsRestoring => Version == 0 && Role == GeoRole.Standby;

    /// <summary>Gets the name of the link that leads to the primary; null on a primary.</summary>
    [JsonPropertyName("SourceName")]
    public string? SourceName { get; init; }

    /// <summary>Gets the active-active link. A group that has one has no other links.</summary>
    [JsonPropertyName("Mesh")]
    public Mesh? Mesh { get; init; }

    [JsonPropertyName("IsFailingBack")]
    public bool IsFailingBack { get; init; }

    [JsonPropertyName("LastReportId")]
    public long LastReportId { get; init; }

    /// <summary>Gets the report of the last failback; 0 if it lost nothing.</summary>
    [JsonPropertyName("FailbackReportId")]
    public long FailbackReportId { get; init; }

    /// <summary>Gets the revision after which a fenced standby has writes that its source lacks; null if it was
    /// fenced as a primary.</summary>
    [JsonPropertyName("StoppedAfter")]
    public long? StoppedAfter { get; init; }

    /// <summary>Gets the clusters that this one has replaced, newest last.</summary>
    [JsonPropertyName("Predecessors")]
    public Predecessor[]? Predecessors { get; init; }

    /// <summary>Gets the switchover for which it is draining; 0 if that cannot be called off.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    [JsonPropertyName("Attempt")]
    public long Attempt { get; init; }

    /// <summary>Gets the last switchover that was called off. No attempt up to it has any effect here.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    [JsonPropertyName("Abandoned")]
    public long Abandoned { get; init; }

    /// <summary>Gets whether an operator promoted it without the arbiter, which has not been told yet.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    [JsonPropertyName("IsLeaseWaived")]
    public bool IsLeaseWaived { get; init; }

    /// <summary>Gets the cluster's epoch when it last linked or promoted this group; 0 without a managed link.
    /// </summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    [JsonPropertyName("ClusterEpoch")]
    public long ClusterEpoch { get; init; }

    /// <summary>Gets the earliest terms under which a node's lease lets it serve this group; 0 if it needs none.
    /// </summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    [JsonPropertyName("LeaseTerms")]
    public long LeaseTerms { get; init; }

    [JsonIgnore]
    public Link? ManagedLink => Array.Find(Links, static link => link.IsManaged);

    [JsonIgnore]
    public Link? Source => SourceName is null ? null : Find(SourceName);

    [JsonIgnore]
    public Link? ArbitratedLink => Array.Find(Links, static link => link.Arbiter is not null);

    public Link? Find(string name) => Array.Find(Links, link => link.Name == name);

    public GeoState With(Link link) => this with { Links = [.. Without(link).Links, link] };

    public GeoState Without(Link link) => this with { Links = Array.FindAll(Links, each => each.Name != link.Name) };
}

/// <summary>The record of a switchover or failover. It outlives the link.</summary>
/// <param name="Link">The successor's end of the link.</param>
/// <param name="HistoryId">The history that was replaced.</param>
/// <param name="Epoch">The successor's first epoch.</param>
internal sealed record Predecessor(
    [property: JsonPropertyName("Link")] Link Link,
    [property: JsonPropertyName("HistoryId")] long HistoryId,
    [property: JsonPropertyName("Epoch")] long Epoch)
{
    /// <summary>Tells whether a cluster still acts as the primary that was replaced. A restored or recreated group
    /// has neither the link nor the history.</summary>
    public bool Replaces(Guid? cluster, GeoRole role, long epoch, long? linkId, long historyId) =>
        cluster == Link.Peer.ClusterId && role is GeoRole.Primary or GeoRole.Draining && epoch < Epoch
        && (linkId == Link.Id || historyId == HistoryId);
}

/// <summary>One end of a link.</summary>
/// <param name="Name">The name.</param>
/// <param name="Id">A random number that both ends share.</param>
/// <param name="Self">This cluster.</param>
/// <param name="Peer">The other cluster.</param>
/// <param name="Prefix">The keys that it copies.</param>
internal sealed record Link(
    [property: JsonPropertyName("Name")] string Name,
    [property: JsonPropertyName("Id")] long Id,
    [property: JsonPropertyName("Self")] ClusterAddress Self,
    [property: JsonPropertyName("Peer")] ClusterAddress Peer,
    [property: JsonPropertyName("Prefix")] byte[] Prefix)
{
    /// <summary>The name of new managed links. It also stands for an adopted one.</summary>
    public const string ManagedName = "standby";

    [JsonPropertyName("Arbiter")]
    public LinkArbiter? Arbiter { get; init; }

    [JsonPropertyName("IsPaused")]
    public bool IsPaused { get; init; }

    /// <summary>Gets whether both ends are known to have format 4.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    [JsonPropertyName("IsPeerUpgraded")]
    public bool IsPeerUpgraded { get; init; }

    /// <summary>Gets whether both ends are known to have format 6.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    [JsonPropertyName("PeerAllowsIndexes")]
    public bool PeerAllowsIndexes { get; init; }

    /// <summary>Gets whether both ends are known to have format 7.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    [JsonPropertyName("PeerAllowsIndexRules")]
    public bool PeerAllowsIndexRules { get; init; }

    /// <summary>Gets whether it belongs to a standby cluster, whose record decides the roles.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    [JsonPropertyName("IsManaged")]
    public bool IsManaged { get; init; }

    [JsonIgnore]
    public bool IsWhole => Prefix.Length == 0;

    /// <summary>Notes that both ends have format 6, and whether they have format 7. Apply rules read these flags.
    /// </summary>
    public Link WithFormats(bool allowsIndexRules) =>
        this with { IsPeerUpgraded = true, PeerAllowsIndexes = true, PeerAllowsIndexRules = allowsIndexRules };

    public Link Reversed() => this with { Self = Peer, Peer = Self, IsPaused = false };
}

/// <summary>A snapshot of the source, and where its next page starts; null after the last page.</summary>
internal sealed record SeedProgress(
    [property: JsonPropertyName("At")] LinkPosition At,
    [property: JsonPropertyName("Next")] byte[]? Next = null);

/// <summary>A revision, the history that leads to it, and a timestamp through which it has every change.</summary>
internal sealed record LinkPosition(
    [property: JsonPropertyName("Epochs")] HistoryEpoch[] Epochs,
    [property: JsonPropertyName("Revision")] long Revision,
    [property: JsonPropertyName("Closed")] long Closed)
{
    /// <summary>Gets the first position that a log keeps; null for a store. Trims take no revision.</summary>
    [JsonPropertyName("FirstKept")]
    public long? FirstKept { get; init; }

    /// <summary>Gets the <c>GroupHead.SettingsAt</c> this position in a snapshot, and in a stream of changes if
    /// they differ from the last ones sent.</summary>
    [JsonPropertyName("Settings")]
    public byte[]? Settings { get; init; }

    /// <summary>Gets the <c>ShippedIndexes</c> of a snapshot or a batch; null if it has none.</summary>
    [JsonPropertyName("Indexes")]
    public byte[]? Indexes { get; init; }

    /// <summary>Gets the identity of its history; null without one. Most messages carry only the last part.</summary>
    [JsonPropertyName("Segments")]
    public HistorySegment[]? Segments { get; init; }

    /// <summary>Gets when a restored copy was backed up, in Unix milliseconds, if the voters agreed on that. Needs
    /// <c>Feature.Downtime</c>.</summary>
    [JsonPropertyName("BackupTime")]
    public long? BackupTime { get; init; }

    /// <summary>Gets whether it is of a store in etcd mode. Only this cluster's own positions tell.</summary>
    [JsonIgnore]
    public bool IsEtcd { get; init; }

    [JsonIgnore]
    public StorePosition Point => new(0, Epochs[^1].HistoryId, Revision, new HybridTimestamp(Closed));

    [JsonIgnore]
    public long SegmentId => HistorySegments.IdAt(Segments, Revision);

    [JsonIgnore]
    public bool IsWellFormed =>
        this is { Epochs.Length: > 0, Segments: null or { Length: > 0 and <= HistorySegments.Max } };

    /// <summary>Keeps only the segments from a revision on.</summary>
    public LinkPosition Since(long revision) =>
        this with { Segments = HistorySegments.Between(Segments, revision, Revision) };
}
