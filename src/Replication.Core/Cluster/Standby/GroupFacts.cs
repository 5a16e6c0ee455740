using System.Text.Json.Serialization;
using Replication.Geo;
using Replication.Geo.State;

namespace Replication.Cluster.Standby;

/// <summary>What the leader of a store or log reports about it, to its own cluster and to the other one.</summary>
/// <param name="Stamp">A random number that is new whenever anything else here has changed.</param>
/// <param name="Name">The group.</param>
/// <param name="State">Its role and position.</param>
internal sealed record GroupFacts(long Stamp, string Name, PeerState State)
{
    /// <summary>Gets the name of its managed link; null if it has none.</summary>
    public string? Link { get; init; }

    public long LinkId { get; init; }

    /// <inheritdoc cref="GeoState.LeaseTerms"/>
    public long LeaseTerms { get; init; }

    /// <summary>Gets whether the group holds a whole state, which a new standby does not.</summary>
    public bool HasData { get; init; }

    /// <summary>Gets whether anything was ever written.</summary>
    public bool IsWritten { get; init; }

    /// <summary>Gets whether it is a primary with nothing that it may not lose by becoming a standby.</summary>
    public bool IsEmpty { get; init; }

    /// <summary>Gets whether it is a draining store that has leases.</summary>
    public bool HasLeases { get; init; }

    public bool IsActiveActive { get; init; }

    /// <summary>Gets the cluster that it copies; null on a primary.</summary>
    public Guid? Source { get; init; }

    /// <summary>Gets the clusters to which it has links for all its keys.</summary>
    public Guid[] Peers { get; init; } = [];

    /// <summary>Gets why it cannot get a managed link now, or why that link does not work.</summary>
    public string? Problem { get; init; }

    public long? Lag { get; init; }

    public DivergenceReport[] Reports { get; init; } = [];

    /// <inheritdoc cref="GeoState.FailbackReportId"/>
    public long FailbackReportId { get; init; }

    /// <summary>Gets the store whose outbox relay wrote a log's last record.</summary>
    public string? OutboxStore { get; init; }

    /// <summary>Gets whether it is a copy that a single link makes, such as an edge.</summary>
    [JsonIgnore]
    public bool IsOtherCopy => Link is null && Source is not null;
}

/// <summary>One group in a survey. The facts are left out if the asker has those with this stamp.</summary>
/// <param name="Stamp">The stamp of the facts.</param>
/// <param name="Rpo">The <see cref="PeerState.Rpo"/>, which changes all the time.</param>
/// <param name="IsCurrent">The <see cref="PeerState.IsCurrent"/> of this survey.</param>
/// <param name="Facts">The facts.</param>
internal sealed record GroupEntry(long Stamp, TimeSpan? Rpo, bool IsCurrent, GroupFacts? Facts)
{
    public static GroupEntry Of(GroupFacts facts, IReadOnlySet<long> known) =>
        new(facts.Stamp, facts.State.Rpo, facts.State.IsCurrent, known.Contains(facts.Stamp) ? null : facts);
}

/// <summary>A deletion that the primary's catalog has committed.</summary>
internal sealed record GroupDeletion(string Group, DeletedHistory History);

/// <summary>What one node knows of a group, whether it is kept or not.</summary>
/// <param name="Name">The group.</param>
/// <param name="IsLeader">Whether the node leads it.</param>
/// <param name="Revision">Its revision there.</param>
/// <param name="History">What a deletion would record.</param>
/// <param name="Report">The report of its last failback; null for none.</param>
internal sealed record InspectedGroup(
    string Name, bool IsLeader, long Revision, DeletedHistory History, DivergenceReport? Report);

/// <summary>The recovery point of one group's copy.</summary>
/// <param name="Name">The group; empty if the standby has no copy of any.</param>
/// <param name="Rpo">The recovery point; null if unknown.</param>
internal sealed record GroupLag(string Name, TimeSpan? Rpo)
{
    /// <summary>Takes another proof into account.</summary>
    public GroupLag AtMost(TimeSpan? bound) => Rpo is null || bound < Rpo ? this with { Rpo = bound } : this;
}
