using Replication.Geo;
using Replication.Geo.State;
using Replication.Primitives;

namespace Replication.Cluster.Standby;

/// <summary>A store or log whose copy is to be kept under another name.</summary>
/// <param name="Name">Its name until now.</param>
/// <param name="HighestEpoch">The highest epoch of its history.</param>
/// <param name="Since">The time, in Unix milliseconds.</param>
/// <param name="Until">When it is freed; null if only an operator may do that.</param>
internal sealed record CopyToKeep(string Name, int HighestEpoch, long Since, long? Until);

/// <summary>A kept copy, with its groups and the cluster's epoch when it was set aside.</summary>
internal sealed record KeptStore(KeptCopy Copy, GroupId Id, string[] Groups, long ClusterEpoch);

/// <summary>Decides which copies a standby gives up, because the primary has deleted their stores. Pure.</summary>
/// <remarks>A name that the primary lacks proves nothing: it may have been restored, rolled back or recovered, and the
/// standby then has the only copy. A write may leave its name only if the deleted history includes it, or after an
/// operator's failback has saved it in a report.</remarks>
internal static class DeletionRules
{
    public static readonly TimeSpan KeepFor = TimeSpan.FromDays(7);

    /// <summary>Lists the stores whose copies are to be set aside.</summary>
    public static IEnumerable<ListedStore> Due(StandbyRecord record, ClusterFacts own, ClusterFacts primary) =>
        own.Stores.Where(store => store.Kind != GroupKind.StateMachine
            && (primary.Deletions.Length > 0 || !IsSame(store, primary.FindStore(store.Name)))
            && IsDue(store, own, primary) && !record.Excludes(store.Name));

    /// <summary>Tells whether the primary has recorded the deletion of a store that the standby has.</summary>
    public static bool IsDeleted(ListedStore store, ClusterFacts own, ClusterFacts primary) =>
        store.Groups.Any(name => own.Find(name) is { } group && CutOf(primary, group) is not null);

    /// <summary>Gets the last revision of a copy that a deleted history includes; null if it is of none.</summary>
    public static long? CutOf(ClusterFacts primary, string group, LinkPosition copy) =>
        primary.DeletionsOf(group).Max(deletion => deletion.History.CutOf(copy));

    /// <summary>Tells whether the primary uses a group's name for another kind or number of partitions.</summary>
    public static bool IsReplaced(ClusterFacts primary, string group, bool isLog) =>
        primary.FindStore(PartitionName.StoreOf(group)) is { } other
        && (other.Kind != (isLog ? GroupKind.ReplicatedLog : GroupKind.KeyValueStore)
            || (other.Partitions ?? 0) != (PartitionName.TryParse(group, out PartitionName name) ? name.Count : 0));

    /// <summary>Tells whether the standby has the copy of another store under the name of one of the primary's.
    /// </summary>
    /// <param name="store">The primary's store.</param>
    /// <param name="own">The standby's groups.</param>
    /// <param name="primary">The primary's groups.</param>
    /// <param name="wasSo">The last result, which stands while a leader does not reply.</param>
    public static bool HasOtherCopy(ListedStore store, ClusterFacts own, ClusterFacts primary, bool wasSo) =>
        own.FindStore(store.Name) is { Kind: not GroupKind.StateMachine } present
        && present.Groups.Any(name => (own.Find(name), primary.Find(name)) switch
        {
            (null, _) => wasSo,
            ({ Link: null } or { HasData: false }, _) => false,
            _ when !IsSame(present, store) => true,

            // A copy that follows its source may be newer than the primary's facts.
            ({ State: { Role: not GeoRole.Fenced, IsPaused: false } }, _) => false,
            ({ State.Position.Epochs: var epochs }, { HasData: true, State.Position.Epochs: var others }) =>
                !Array.Exists(others, epoch => epoch.HistoryId == epochs[0].HistoryId),
            _ => wasSo,
        });

    /// <summary>Tells whether a linked group has no source any more.</summary>
    public static bool IsOrphan(ClusterFacts primary, GroupFacts group) => CutOf(primary, group) is not null
        || IsReplaced(primary, group.Name, isLog: group.State.Position.FirstKept is not null);

    /// <summary>Tells whether a group has nothing that must stay under its name, and will get nothing.</summary>
    public static bool IsDispensable(ClusterFacts primary, GroupFacts group) => group switch
    {
        { Link: null } => group is { IsEmpty: true, Peers: [] },
        { State: { Role: GeoRole.Primary } or { IsFailingBack: true } } => false,
        { HasData: false } or { IsWritten: false } or { State.Role: GeoRole.Fenced, FailbackReportId: > 0 } => true,
        _ => CutOf(primary, group) == group.State.Position.Revision,
    };

    /// <summary>Describes how a due store is kept. A report may be the only copy of lost writes, so it stays.</summary>
    public static CopyToKeep Keep(ListedStore store, ClusterFacts own, long now)
    {
        GroupFacts[] groups = [.. store.Groups.Select(own.Find).OfType<GroupFacts>()];
        bool hasLostWrites = groups.SelectMany(group => group.Reports).Any(report => report.Changes > 0);
        return new(
            store.Name,
            groups.Select(group => group.State.Position.Point.Epoch).DefaultIfEmpty().Max(),
            now,
            hasLostWrites ? null : now + (long)KeepFor.TotalMilliseconds);
    }

    /// <summary>Gets the record that goes with setting stores aside. A name that the primary has reused is awaited
    /// from the same moment, so that no failover finds it missing or empty.</summary>
    public static StandbyRecord After(StandbyRecord record, ClusterFacts primary, IReadOnlySet<string> names) =>
        record with
        {
            Awaited =
            [
                .. record.Awaited.Where(store => !names.Contains(store.Name)),
                .. Coverage.Awaited(record, primary, ClusterFacts.None).Where(store => names.Contains(store.Name)),
            ],
            Gaps = Array.FindAll(record.Gaps, gap => !names.Contains(gap.Store.Name)),
        };

    private static long? CutOf(ClusterFacts primary, GroupFacts group) =>
        group is { Link: not null, HasData: true } ? CutOf(primary, group.Name, group.State.Position) : null;

    private static bool IsSame(ListedStore store, ListedStore? other) =>
        (store.Kind, store.Partitions) == (other?.Kind, other?.Partitions);

    private static bool IsDue(ListedStore store, ClusterFacts own, ClusterFacts primary)
    {
        GroupFacts?[] groups = Array.ConvertAll(store.Groups, own.Find);
        if (groups.Contains(null) || Array.TrueForAll(groups, group => group!.Link is null))
        {
            return false;
        }

        if (IsDeleted(store, own, primary))
        {
            return Array.TrueForAll(groups, group => IsDispensable(primary, group!) || CopiesSuccessor(group!));
        }

        // Without a recorded deletion, a missing name costs only a copy that never got any data.
        ListedStore? other = primary.FindStore(store.Name);
        return !IsSame(store, other) && Array.TrueForAll(
            groups,
            group => IsDispensable(primary, group!)
                && (other is not null || group is { Link: null } or { HasData: false }));

        // A partition that had no data yet may have gone on with the store that has the name now.
        bool CopiesSuccessor(GroupFacts group) => group.State.Role == GeoRole.Standby && CutOf(primary, group) is null
            && primary.Find(group.Name)?.State.Position.Point.HistoryId == group.State.Position.Point.HistoryId;
    }
}
