using Replication.Backup.Format;
using Replication.Backup.Pruning;

namespace Replication.Backup.Scheduling;

/// <summary>The histories that a cluster has now, by which a schedule recognizes its backups. Pure.</summary>
/// <param name="ClusterId">The cluster.</param>
/// <param name="Groups">The scheduled groups, by name.</param>
/// <param name="IsStandby">Whether some are linked, and another cluster is the primary of all those.</param>
internal sealed record ClusterHistory(Guid ClusterId, IReadOnlyDictionary<string, GroupState> Groups, bool IsStandby)
{
    /// <summary>Gets the stores and logs that failed the last survey or catch-up, each with its error.</summary>
    public IReadOnlyDictionary<string, Exception> Unavailable { get; init; } = new Dictionary<string, Exception>();

    /// <summary>Gets whether the cluster has a standby or is one, so that both share one schedule.</summary>
    public bool IsPaired { get; init; }

    /// <summary>Gets the stores and logs of which each cluster of a pair has its own.</summary>
    public IReadOnlyCollection<string> Excluded { get; init; } = [];

    /// <summary>Gets a backup that is as far ahead as one of these histories can be, for ranking.</summary>
    public Manifest Furthest => new(int.MaxValue, 0, default, null,
    [
        .. Groups.Values.Where(group => group.Origin is not null).Select(group => new GroupCopy(
            group with { Origin = group.Origin! with { Revision = long.MaxValue } }, IsIncremental: false, [])),
    ]);

    /// <summary>Tells whether this cluster's schedule took a backup, with no restore, recovery or failover since.
    /// </summary>
    public bool IsOwn(Manifest backup) =>
        backup.ScheduledBy == ClusterId && IsRelated(backup) && PairsOf(backup).All(pair =>
            pair.Then.Incarnation == pair.Now.Incarnation
            && (pair.Then.History == 0
                || pair.Then.History == pair.Now.History

                // The group was deleted and created again, while others went on.
                || (pair.Then.IsInCatalog && BackupEntry.LineageOf(pair.Then) != BackupEntry.LineageOf(pair.Now))));

    /// <summary>Tells whether the retention rules apply to a backup of this lineage. A pair's backups would otherwise
    /// stay for ever after each change of the primary. A region may have returned under another cluster id.</summary>
    public bool MayPrune(Manifest backup) => IsOwn(backup)
        || (IsPaired && backup.ScheduledBy is not null && IsRelated(backup) && PairsOf(backup).All(
            pair => pair.Then.Origin?.Prefix.Length is null or 0 || pair.Now.Origin?.Prefix.Length > 0));

    /// <summary>Tells whether a backup has this node's groups, which the node that took it may not host. All nodes
    /// reach those of the catalog, so a new one of those waits for the next interval.</summary>
    public bool IsCoveredBy(Manifest backup) =>
        Groups.Values.All(group => group.IsInCatalog || backup.Find(group.Name) is not null
            || backup.Lacks(group.Store));

    /// <summary>Tells whether a backup holds this cluster's data, from any epoch or linked cluster.</summary>
    public bool IsRelated(Manifest backup) =>
        PairsOf(backup).Where(pair => pair.Then.History != 0).ToList() is [_, ..] comparable
            ? comparable.Exists(pair => BackupEntry.LineageOf(pair.Then) == BackupEntry.LineageOf(pair.Now))

                // A node without placed replicas cannot tell. It only reports the age; the leader knows them all.
                || (comparable.FindAll(pair => pair.Now.Layout is not null) is [_, ..] placed
                    && placed.TrueForAll(pair => IsUnknown(pair.Now)))
            : backup.ScheduledBy == ClusterId && PairsOf(backup).Any();

    /// <summary>Tells whether a backup's group was deleted on purpose, given the names in the catalog. An excluded
    /// one may live on in the other cluster.</summary>
    public bool IsDeleted(GroupState group, IReadOnlyCollection<string> catalog) =>
        group.IsInCatalog && !(IsPaired && Excluded.Contains(group.Store))
        && (Groups.TryGetValue(group.Name, out GroupState? now)
            ? !IsUnknown(now) && BackupEntry.LineageOf(now) != BackupEntry.LineageOf(group)
            : !catalog.Contains(group.Name));

    private static bool IsUnknown(GroupState group) => group is { Layout: not null, Origin: null };

    private IEnumerable<(GroupState Then, GroupState Now)> PairsOf(Manifest backup) =>
        from copy in backup.Groups
        let now = Groups.GetValueOrDefault(copy.State.Name)
        where now is not null
        select (copy.State, now);
}
