using System.Text.Json.Serialization;

namespace Replication.Geo.State;

/// <summary>What a cluster tells the other end of a link. In a reply, it comes from a linearizable read.</summary>
/// <param name="Role">Its role.</param>
/// <param name="Epoch">Its epoch.</param>
/// <param name="Position">Its position.</param>
internal sealed record PeerState(
    [property: JsonPropertyName("Role")] GeoRole Role,
    [property: JsonPropertyName("Epoch")] long Epoch,
    [property: JsonPropertyName("Position")] LinkPosition Position)
{
    /// <summary>Gets whether it ships changes over this link.</summary>
    [JsonPropertyName("Ships")]
    public bool Ships { get; init; }

    /// <summary>Gets whether its position includes every acknowledged write.</summary>
    [JsonPropertyName("IsCurrent")]
    public bool IsCurrent { get; init; }

    /// <summary>Gets the revision after which it needs the source's history; null if none yet.</summary>
    [JsonPropertyName("Needs")]
    public long? Needs { get; init; }

    [JsonPropertyName("Primary")]
    public ClusterAddress? Primary { get; init; }

    [JsonPropertyName("Rpo")]
    public TimeSpan? Rpo { get; init; }

    [JsonPropertyName("IsPaused")]
    public bool IsPaused { get; init; }

    /// <inheritdoc cref="GroupProfile.IsUpgraded"/>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    [JsonPropertyName("IsUpgraded")]
    public bool IsUpgraded { get; init; }

    /// <inheritdoc cref="GroupProfile.AllowsIndexes"/>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    [JsonPropertyName("AllowsIndexes")]
    public bool AllowsIndexes { get; init; }

    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    [JsonPropertyName("AllowsIndexRules")]
    public bool AllowsIndexRules { get; init; }

    /// <summary>Gets whether a fenced cluster is failing back; null if it is not fenced.</summary>
    [JsonPropertyName("IsFailingBack")]
    public bool? IsFailingBack { get; init; }

    /// <summary>Gets whether the copy of a managed link has stopped, because its source lacks writes that it has.
    /// </summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    [JsonPropertyName("HasStopped")]
    public bool HasStopped { get; init; }

    /// <summary>Gets why a standby's leader cannot copy.</summary>
    [JsonPropertyName("Problem")]
    public string? Problem { get; init; }

    [JsonPropertyName("Limits")]
    public KeyValueLimits? Limits { get; init; }

    /// <inheritdoc cref="GeoState.Attempt"/>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    [JsonPropertyName("Attempt")]
    public long Attempt { get; init; }

    /// <inheritdoc cref="GeoState.Abandoned"/>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    [JsonPropertyName("Abandoned")]
    public long Abandoned { get; init; }

    /// <summary>Gets whether it copies nothing until an operator acts.</summary>
    [JsonIgnore]
    public bool RefusesToCopy => this is { Role: GeoRole.Primary } or { Role: GeoRole.Fenced, IsFailingBack: false };

    /// <summary>Tells whether its source is a third cluster, so that its progress says nothing about a link.</summary>
    /// <param name="link">This cluster's end of the link.</param>
    public bool FollowsAnother(Link link) => Primary is { } source && source.ClusterId != link.Self.ClusterId;
}
