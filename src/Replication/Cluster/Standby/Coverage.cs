using Replication.Geo;
using Replication.Geo.State;
using Replication.Primitives;

namespace Replication.Cluster.Standby;

/// <summary>Works out which groups have a copy, and why the others have none. Pure.</summary>
internal static class Coverage
{
    /// <summary>The reason of a gap that only <see cref="CopyGap.IsReplaced"/>.</summary>
    public const string Replaced =
        "The primary has another store under this name, and no deletion there covers the standby's copy. A failover "
        + "leaves the name unavailable, and keeps the copy for 'standby restore'. To move the copy into a report and "
        + "follow the primary, run 'standby failback' on the standby. To keep it under this name, exclude it.";

    /// <summary>Says why a standby cannot copy a store of the primary; null if nothing about either rules it out.
    /// </summary>
    public static string? GapOf(ListedStore store, ClusterFacts primary, ListedStore? own) =>
        store.Kind == GroupKind.StateMachine ? "It is a custom state machine, which no link can copy. Exclude it."
        : primary.Find(store.Name) is { IsActiveActive: true, Problem: { } problem } ? problem
        : own is not null && (own.Kind, own.Partitions) != (store.Kind, store.Partitions)
            ? $"It is {Describe(store)} on the primary, and {Describe(own)} on the standby. Run 'standby failback "
                + "--output DIRECTORY' on the standby, which saves what it has there. If the name is still taken after "
                + "that, delete it on the standby. To keep both, exclude it."
        : null;

    /// <summary>Lists the primary's stores that need a link here. A failover must not let them look empty.</summary>
    public static IEnumerable<ListedStore> Awaited(StandbyRecord record, ClusterFacts? primary, ClusterFacts own) =>
        (primary?.Stores ?? record.Awaited).Where(store =>
            store.Kind != GroupKind.StateMachine && !record.Excludes(store.Name)
            && primary?.Find(store.Name) is not ({ IsActiveActive: true } or { IsOtherCopy: true })
            && (own.FindStore(store.Name) is not { } present || !Array.TrueForAll(
                (record.IsSource ? present : store).Groups,
                group => own.Find(group) is { Link: not null } or { IsActiveActive: true })));

    /// <summary>Describes every group of either cluster.</summary>
    /// <param name="record">This cluster's record.</param>
    /// <param name="own">Its groups.</param>
    /// <param name="peer">The other cluster's groups; null if it has not been heard from.</param>
    /// <param name="gaps">The standby's gaps.</param>
    public static GroupCopy[] Describe(StandbyRecord record, ClusterFacts own, ClusterFacts? peer, CopyGap[] gaps)
    {
        (ClusterFacts? primary, ClusterFacts? standby) = record.IsSource ? (own, peer) : (peer, own);
        ILookup<string, CopyGap> gapOf = gaps.ToLookup(gap => gap.Store.Name);
        ILookup<string, string>? sourceNames =
            primary?.Stores.SelectMany(store => store.Groups).ToLookup(name => name);
        return
        [
            .. own.Stores.Concat(peer?.Stores ?? []).Concat(record.Awaited).Concat(gaps.Select(gap => gap.Store))
                .SelectMany(store => store.Groups, (store, name) => new GroupCopy(name, store.Kind, default))
                .DistinctBy(group => group.Name).OrderBy(group => group.Name, StringComparer.Ordinal).Select(Complete),
        ];

        GroupCopy Complete(GroupCopy group)
        {
            GroupFacts? facts = own.Find(group.Name);
            CopyGap? gap = gapOf[PartitionName.StoreOf(group.Name)].FirstOrDefault();
            (CopyState state, string? problem) = record.Excludes(group.Name) ? (CopyState.Excluded, null)
                : !record.IsPaired ? (CopyState.Unprotected, "This cluster has no standby.")
                : record.IsStranger ? (CopyState.Unknown, null)
                : gap is not null ? (CopyState.Unprotected, gap.Reason)
                : StateOf(group, facts);
            bool hasCopy = state is CopyState.Copied or CopyState.Unknown;
            return group with
            {
                State = state,
                Problem = problem,
                Revision = facts is { HasData: true } && (record.IsSource || gap is not { IsReplaced: true })
                    ? facts.State.Position.Revision
                    : null,
                Lag = hasCopy ? facts?.Lag : null,
                Rpo = hasCopy ? facts?.State.Rpo : null,
                Reports = facts?.Reports ?? [],
            };
        }

        (CopyState, string?) StateOf(GroupCopy group, GroupFacts? facts)
        {
            (GroupFacts? source, GroupFacts? copy) = (primary?.Find(group.Name), standby?.Find(group.Name));
            bool isAtSource =
                sourceNames?.Contains(group.Name) ?? (record.Awaits(group.Name) || copy?.Link is not null);
            return (source, copy) switch
            {
                _ when !isAtSource && (group.Kind == GroupKind.StateMachine
                    || copy is null or { IsEmpty: true } or { IsOtherCopy: true } or { IsActiveActive: true }
                        or { HasData: false } or { IsWritten: false }) => (CopyState.Excluded, null),
                _ when !isAtSource => (
                    CopyState.Unprotected,
                    "Only the standby has it, and no deletion on the primary covers it, so this may be the only copy. "
                    + "To bring it back, create it on the primary, run 'standby failback --output DIRECTORY' on the "
                    + "standby, and import its report with --allow-unproven. If you are sure that nothing in it is "
                    + "needed, delete it on the standby."),
                _ when group.Kind == GroupKind.StateMachine =>
                    (CopyState.Unprotected, GapOf(new(group.Name, group.Kind), own, null)),
                ({ IsOtherCopy: true, Source: { } from }, _)
                    when from != (record.IsSource ? record.Peer : record.Self)?.ClusterId => (CopyState.Excluded, null),
                ({ HasData: false }, _) => (CopyState.Unprotected, LinkHealth.Unfilled(group.Name)),
                ({ Link: null, Problem: { } obstacle }, _) => (CopyState.Unprotected, obstacle),
                (_, { Link: null, Problem: { } obstacle }) => (CopyState.Unprotected, obstacle),
                (_, { Link: null, IsEmpty: false, Source: null }) when !record.IsFailingBack => (
                    CopyState.Unprotected,
                    "The standby has other data under this name. To move that into a report and copy it, run "
                    + "'standby failback' on the standby. To keep it, exclude the name."),
                (_, null) when standby is null || standby.Lists(group.Name) => (CopyState.Unknown, facts?.Problem),
                (_, null or { Link: null }) => (CopyState.Copying, null),
                (_, { State: { Role: GeoRole.Fenced, IsFailingBack: false } }) =>
                    (CopyState.Unprotected, copy.Problem),
                (_, { HasData: false, State.Problem: { } refusal }) => (CopyState.Unprotected, refusal),
                (_, { HasData: false } or { State.Role: GeoRole.Fenced }) => (CopyState.Copying, facts?.Problem),
                (_, { State.IsPaused: true }) => (CopyState.Copied, "Its link is paused. Run 'link resume'."),
                _ => (CopyState.Copied, facts?.Problem),
            };
        }
    }

    /// <summary>Finds the outboxes of which only the store or only the log has a copy.</summary>
    public static UnprotectedOutbox[] SplitOutboxes(GroupCopy[] groups, IEnumerable<GroupFacts> logs)
    {
        ILookup<string, bool> lacksCopy = groups.ToLookup(
            group => PartitionName.StoreOf(group.Name),
            group => group.State is CopyState.Unprotected or CopyState.Excluded);
        return
        [
            .. logs.Where(log => log.OutboxStore is not null)
                .Select(log => new UnprotectedOutbox(
                    PartitionName.StoreOf(log.OutboxStore!), PartitionName.StoreOf(log.Name)))
                .Where(pair => lacksCopy.Contains(pair.Store)
                    && lacksCopy[pair.Store].Contains(true) != lacksCopy[pair.Log].Contains(true))
                .Distinct(),
        ];
    }

    /// <summary>Lists the groups that a failback has yet to finish.</summary>
    public static IEnumerable<string> FailingBack(StandbyRecord record, ClusterFacts own, ClusterFacts primary) =>
        own.Names.Where(name => !record.Excludes(name) && own.Find(name) switch
        {
            null => true,
            { Link: null } unlinked => unlinked is { IsEmpty: false, Problem: null },
            { } orphan when DeletionRules.IsOrphan(primary, orphan) => !DeletionRules.IsDispensable(primary, orphan),
            { State.Role: GeoRole.Standby } => false,
            { State.Role: GeoRole.Fenced } saved when !primary.Lists(name) =>
                saved is { FailbackReportId: 0, IsWritten: true },
            _ => true,
        });

    private static string Describe(ListedStore store) =>
        (store.Kind == GroupKind.ReplicatedLog ? "a log" : store.Kind == GroupKind.KeyValueStore ? "a store"
            : "a state machine")
        + (store.Partitions is int count ? $" with {count} partitions" : "");
}
