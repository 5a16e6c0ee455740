using Replication.Raft;
using Replication.Storage.Identity;

namespace Replication.Cluster.Record;

/// <summary>Brings a node's declared and per-node groups in line with the catalog. One owner.</summary>
internal sealed class HeldGroups(IRecordNode node)
{
    private (int Changes, int Groups) _settledAt = (-1, -1);

    /// <summary>Gets the groups that the catalog has yet to decide about.</summary>
    public IReadOnlyList<HeldGroup> Open { get; private set; } = [];

    /// <summary>Gets the names under which the catalog has another group than this node.</summary>
    public IReadOnlyList<string> Conflicts { get; private set; } = [];

    /// <summary>Gets whether nothing is left to do until the catalog or the node's groups change.</summary>
    public bool IsSettled => _settledAt == (node.Catalog.Changes.Count, node.GroupsVersion);

    public bool HasRun { get; private set; }

    public void Step()
    {
        if (IsSettled)
        {
            return;
        }

        (CatalogState catalog, int version) = (node.Catalog, node.GroupsVersion);
        List<HeldGroup> open = [];
        List<string> conflicts = [];
        bool isBusy = false;
        foreach (HeldGroup group in node.ListGroups()
            .Where(group => !group.Record.IsFromCatalog && catalog.NameOf(group.Record) == group.Record.Name))
        {
            string name = group.Record.Name;
            if (Declarations.IsOpen(catalog, name, group.IsDeclared ? GroupSource.Declared : GroupSource.PerNode))
            {
                open.Add(group);
            }
            else if (group.Status is not null && group.Record.Freed == default)
            {
                CatalogChange? decided = catalog.Find(name)?.In(node.Incarnation);
                isBusy |= Act(group, decided);
                if (IsInConflict(group, decided))
                {
                    conflicts.Add(name);
                }
            }
        }

        (Open, Conflicts, HasRun) = (open, conflicts, true);
        _settledAt = isBusy || open.Count > 0 ? (-1, -1) : (catalog.Changes.Count, version);
    }

    private static bool HasOwnHistory(HeldGroup group) =>
        group.HasLog && group.Status!.Raft.MembershipIndex == LogIndex.Zero;

    private static bool IsInConflict(HeldGroup group, CatalogChange? decided) => decided is { Group: var listed }
        && (listed.Id != group.Record.Id
            ? group.HasLog || !group.IsDeclared
            : listed.Kind != group.Record.Kind || (listed.IsSeeded && HasOwnHistory(group)));

    // Returns whether it has begun a change. Without a decision, the name was deleted.
    private bool Act(HeldGroup group, CatalogChange? decided)
    {
        GroupRecord own = group.Record;
        if (decided?.Group.Id != own.Id)
        {
            bool isUnused = !group.HasLog && own.Founders is null && (group.IsDeclared || own.IsSeeded);
            if (isUnused)
            {
                node.Discard(own);
            }

            return isUnused;
        }

        GroupRecord listed = decided.Group;
        bool isDue = group.HasLog
            ? listed.IsSeeded && HasOwnHistory(group) && !group.IsIsolated
            : group.IsIsolated || own.IsSeeded != listed.IsSeeded;
        if (!isDue || listed.Kind != own.Kind)
        {
            return false;
        }

        // A node that joined later gets the seed from a leader. The addresses in it may be long out of date.
        Membership founders = !listed.IsSeeded ? node.Founders
            : decided.Seed is { } seed && (seed.Find(node.Id) is not null || group.Members.Members.Count > 0) ? seed
            : Membership.None;
        node.Found(own with { IsSeeded = listed.IsSeeded }, founders);
        return true;
    }
}
