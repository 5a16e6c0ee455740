using System.Text.Json.Serialization;
using Replication.Geo;
using Replication.Geo.State;
using Replication.Primitives;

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

    /// <inheritdoc cref="GroupHead.HasData"/>
    public bool HasData { get; init; }

    /// <inheritdoc cref="GroupHead.IsWritten"/>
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

/// <summary>The stores of a cluster, and the facts of those groups whose leaders replied. Immutable.</summary>
internal sealed class ClusterFacts
{
    private readonly Dictionary<string, GroupFacts> _groups = new(StringComparer.Ordinal);
    private ILookup<string, ListedStore>? _stores;
    private ILookup<string, GroupDeletion>? _deletions;

    public ClusterFacts(ListedStore[] stores, IEnumerable<GroupFacts> groups)
    {
        Stores = stores;
        foreach (GroupFacts group in groups)
        {
            // Of two nodes that take themselves for the leader, one is behind.
            if (!_groups.TryGetValue(group.Name, out GroupFacts? other)
                || other.State.Position.Closed < group.State.Position.Closed)
            {
                _groups[group.Name] = group;
            }

            AllowsIndexRules |= group.State.AllowsIndexRules;
        }
    }

    public static ClusterFacts None { get; } = new([], []);

    public ListedStore[] Stores { get; }

    /// <summary>Gets the facts in the order of the groups' names.</summary>
    public IEnumerable<GroupFacts> Groups =>
        field ??= [.. _groups.Values.OrderBy(group => group.Name, StringComparer.Ordinal)];

    /// <summary>Gets whether any group has passed the gate for index rules, and so the cluster has.</summary>
    public bool AllowsIndexRules { get; }

    /// <summary>Gets the primary's deletions of histories that the asker has.</summary>
    public GroupDeletion[] Deletions { get; init; } = [];

    /// <summary>Gets what the nodes reported about themselves.</summary>
    public string[] Problems { get; init; } = [];

    /// <inheritdoc cref="StandbyMessage.FailoverProblem"/>
    public string? FailoverProblem { get; init; }

    /// <summary>Gets the recovery point of each replica of the groups for which the survey asked.</summary>
    public GroupLag[] ReplicaLags { get; init; } = [];

    /// <summary>Gets whether some node can take no more data.</summary>
    public bool IsFull { get; init; }

    /// <summary>Gets how many hosted jobs have yet to release their locks.</summary>
    public int Jobs { get; init; }

    /// <summary>Gets the names of all stores' and logs' groups.</summary>
    public string[] Names => field ??=
    [
        .. Stores.Where(store => store.Kind != GroupKind.StateMachine).SelectMany(store => store.Groups)
            .Order(StringComparer.Ordinal),
    ];

    public long[] Stamps => [.. _groups.Values.Select(group => group.Stamp)];

    private ILookup<long, GroupFacts> ByStamp => field ??= _groups.Values.ToLookup(group => group.Stamp);

    public GroupFacts? Find(string group) => _groups.GetValueOrDefault(group);

    public ListedStore? FindStore(string name) =>
        (_stores ??= Stores.ToLookup(store => store.Name, StringComparer.Ordinal))[name].FirstOrDefault();

    public IEnumerable<GroupDeletion> DeletionsOf(string group) =>
        (_deletions ??= Deletions.ToLookup(deletion => deletion.Group, StringComparer.Ordinal))[group];

    /// <summary>Tells whether the cluster has a group, whether or not its leader replied.</summary>
    public bool Lists(string group) =>
        Find(group) is not null || Array.BinarySearch(Names, group, StringComparer.Ordinal) >= 0;

    /// <summary>Completes the entries of a reply to a request that had these <see cref="Stamps"/>.</summary>
    public IEnumerable<GroupFacts> Resolve(IEnumerable<GroupEntry> entries)
    {
        ILookup<long, GroupFacts> known = ByStamp;
        return
            from entry in entries
            let facts = entry.Facts ?? known[entry.Stamp].FirstOrDefault()
            where facts is not null
            select (facts.State.Rpo, facts.State.IsCurrent) == (entry.Rpo, entry.IsCurrent)
                ? facts
                : facts with { State = facts.State with { Rpo = entry.Rpo, IsCurrent = entry.IsCurrent } };
    }
}
