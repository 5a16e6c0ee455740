namespace Replication.Cluster.Standby;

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
