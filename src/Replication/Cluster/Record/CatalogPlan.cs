using Replication.Storage.Identity;

namespace Replication.Cluster.Record;

/// <summary>What a node must do to match the catalog. It is safe to stop after any step and plan again, also from an
/// older state of the catalog.</summary>
/// <param name="Remove">The groups to delete. These steps come first, because they free names.</param>
/// <param name="Create">The groups to create.</param>
/// <param name="Conflicts">The names that another group of this node has taken. That group is left alone.</param>
internal sealed record CatalogPlan(
    IReadOnlyList<GroupRecord> Remove, IReadOnlyList<GroupRecord> Create, IReadOnlyList<string> Conflicts)
{
    /// <summary>Gets the groups to rename, as the node has them. These steps come between the others.</summary>
    public IReadOnlyList<GroupRecord> Rename { get; private init; } = [];

    /// <param name="catalog">The committed changes that the node knows.</param>
    /// <param name="hosted">The node's groups.</param>
    /// <param name="wasRemoved">Tells whether the node has removed a group. It must never host that one again, because
    /// it has forgotten its votes.</param>
    /// <param name="incarnation">The node's incarnation.</param>
    /// <param name="store">The only store to plan for, of which <paramref name="hosted"/> then has the groups.</param>
    public static CatalogPlan Of(
        CatalogState catalog, IEnumerable<GroupRecord> hosted, Func<GroupId, bool> wasRemoved, int incarnation,
        string? store = null)
    {
        // Absence proves nothing: the state may be old, or a recovery may have lost the creation.
        ILookup<bool, GroupRecord> isRemoved = hosted.ToLookup(group => catalog.Removed.Contains(group.Id));
        ILookup<bool, GroupRecord> isRenamed = isRemoved[false].ToLookup(group => catalog.NameOf(group) != group.Name);
        Dictionary<string, GroupRecord> kept = isRenamed[false].ToDictionary(each => each.Name, StringComparer.Ordinal);
        HashSet<GroupId> renamed = [.. isRenamed[true].Select(group => group.Id)];
        List<GroupRecord> create = [];
        List<string> conflicts = [];
        IEnumerable<CatalogChange> listed = store is null ? catalog.Groups.Values : catalog.GroupsOf(store);
        foreach (GroupRecord wanted in listed.Select(change => change.In(incarnation).Group))
        {
            // The placement agent creates placed groups.
            if (wasRemoved(wanted.Id) || ((wanted.IsPlaced || renamed.Contains(wanted.Id))
                && !kept.ContainsKey(wanted.Name)))
            {
                continue;
            }

            if (!kept.TryGetValue(wanted.Name, out GroupRecord? present))
            {
                create.Add(wanted);
            }
            else if (!present.IsFromCatalog && (present.Id != wanted.Id || present.Kind != wanted.Kind))
            {
                // Another group of the catalog is no conflict: a node that replays its log sees old states.
                conflicts.Add(wanted.Name);
            }
        }

        return new CatalogPlan([.. isRemoved[true]], create, conflicts)
        {
            Rename = [.. isRenamed[true].Where(group => !kept.ContainsKey(catalog.NameOf(group)))],
        };
    }
}
