using Replication.Cluster.Levels;
using Replication.Raft;
using Replication.Raft.Primitives;
using Replication.Storage.Identity;

namespace Replication.Cluster.Record;

/// <summary>The rules by which the groups that nodes report come into the catalog.</summary>
internal static class Declarations
{
    /// <summary>Even with the longest member lists, this many groups fit in a message.</summary>
    public const int MaxBatch = 16;

    /// <summary>Tells whether the catalog has yet to decide about a name.</summary>
    public static bool IsOpen(CatalogState catalog, string name, GroupSource source) =>
        catalog.GroupsOf(name) is [] && !catalog.Groups.ContainsKey(name) && !catalog.WasDeleted(name)
        && (catalog.Local.GetValueOrDefault(name) is not { } local
            || (local.Source == GroupSource.PerNode && source == GroupSource.Declared));

    /// <summary>Describes a group for a report.</summary>
    public static ReportedGroup Describe(HeldGroup group, NodeId[] nodes)
    {
        // A group that waits for replaced founders can never elect a leader, so it may start again.
        int margin = group.Members.Members.Where(member => member.Votes).Sum(voter => nodes.Contains(voter.Id) ? 1 : -1);
        return new(
            group.Record with { StateMachineType = "" },
            group.IsDeclared ? GroupSource.Declared : GroupSource.PerNode,
            IsFounded: group.HasLog || margin > 0 || group.Record.Founders is not null,
            group.HasLog);
    }

    /// <summary>Chooses the next changes. Until the level is recorded, groups are only adopted.</summary>
    /// <param name="node">The proposer.</param>
    /// <param name="reports">The reports of nodes that have promised.</param>
    /// <param name="cluster">The catalog's committed members.</param>
    public static CatalogChange[] Decide(IRecordNode node, IReadOnlyList<RecordReport> reports, Membership cluster)
    {
        CatalogState catalog = node.Catalog;
        return
        [
            .. reports.SelectMany(report => report.Groups).Select(Reconsider)
                .Where(group => IsOpen(catalog, group.Record.Name, group.Source))
                .Where(group => group.IsFounded || catalog.HasRecord)
                .OrderBy(group => (!group.IsFounded, group.Source)).DistinctBy(group => group.Record.Name)
                .Select(Choose).OfType<CatalogChange>().Take(MaxBatch),
        ];

        // After the gate, only a founder that missed it has such a group. It finds no majority by itself.
        ReportedGroup Reconsider(ReportedGroup group) =>
            catalog.HasRecord && group is { Source: GroupSource.Declared, HasLog: false, Record.Founders: null }
                ? group with { IsFounded = false }
                : group;

        CatalogChange? Choose(ReportedGroup group)
        {
            CatalogChange change = new(group.Record, node.Incarnation) { Source = group.Source };
            CatalogChange? earlier = catalog.Local.GetValueOrDefault(group.Record.Name);
            if (earlier is not null || group.IsFounded)
            {
                // If the members turn out to be the cluster's, the controller removes the pin.
                change = (earlier ?? change) with { Source = group.Source };
                return change with { Pinned = catalog.HasRecord ? [change.Group.Id] : [] };
            }

            if (group.Source == GroupSource.PerNode)
            {
                return change with { Group = group.Record with { IsSeeded = false } };
            }

            return FirstMembers(node, reports, group.Record.Name, cluster) is not { } first ? null : change with
            {
                // While the founders are the members, a per-node group of this name may be starting with them.
                Group = group.Record with { IsSeeded = !node.Founders.Equals(first) },
                Seed = first,

                // The residency rules have chosen other voters than the cluster's.
                Pinned = first.Equals(cluster) ? [] : [group.Record.Id],
            };
        }
    }

    // Null if the residency rules allow no node, or no declaring node knows all members yet. The proposer may run the
    // previous version of the application, which lacks the rules.
    private static Membership? FirstMembers(
        IRecordNode node, IReadOnlyList<RecordReport> reports, string name, Membership cluster)
    {
        (IReadOnlyList<NodeId> Nodes, IReadOnlyList<NodeId> Excluded)[] declaring =
        [
            .. from report in reports
               from each in report.Groups
               where each.Source == GroupSource.Declared && each.Record.Name == name
               select (report.Nodes, each.Excluded),
        ];
        if (!declaring.Any(report => cluster.Members.All(each => report.Nodes.Contains(each.Id))))
        {
            return null;
        }

        RaftMember[] allowed =
        [
            .. cluster.Members.Where(each => each.HoldsData && node.Allows(name, each.Id)
                && !declaring.Any(report => report.Excluded.Contains(each.Id))),
        ];
        return allowed.Length == cluster.Members.Count(each => each.HoldsData) ? new(cluster.Members)
            : allowed is [] ? null
            : new(allowed.Select(each => each with { Role = MemberRole.Voter }));
    }

    /// <summary>Lists the groups whose members, as this member knows them, are not the cluster's.</summary>
    public static GroupId[] FindPinned(IEnumerable<HeldGroup> groups, NodeId self, Membership cluster) =>
    [
        .. groups.Where(group => group.Members.Find(self) is not null
            && !group.Members.Members.SequenceEqual(cluster.Members)).Select(group => group.Record.Id),
    ];

    /// <summary>Gets the record with which a node opens a declared group that its disk does not record.</summary>
    /// <returns>Null if the catalog has deleted the name, or creates the replicas by itself.</returns>
    public static GroupRecord? RecordOf(
        GroupRecord declared, ClusterLevel promised, CatalogState catalog, int incarnation) =>
        promised == ClusterLevel.None ? declared : catalog.Find(declared.Name)?.In(incarnation).Group switch
        {
            null => catalog.WasDeleted(declared.Name) ? null : declared with { IsSeeded = true },
            { IsPlaced: true } => null,
            var listed => listed,
        };
}
