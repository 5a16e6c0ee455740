using Replication.Cluster.Levels;
using Replication.Primitives;
using Replication.Storage.Identity;

namespace Replication.Cluster.Record;

/// <summary>What the catalog knows of a store or log that has a <see cref="KeptName"/>.</summary>
/// <param name="Store">The name that it had.</param>
/// <param name="Since">When it lost that name, in Unix milliseconds.</param>
/// <param name="Until">When it is freed, in Unix milliseconds; 0 for never.</param>
/// <param name="ClusterEpoch">The cluster's epoch at the time.</param>
/// <param name="HighestEpoch">The highest epoch of its own history.</param>
internal sealed record KeptState(string Store, long Since, long Until, long ClusterEpoch, int HighestEpoch);

/// <summary>The changes that give a store or log a <see cref="KeptName"/>, or take that away again. Its groups keep
/// their ids, members and data. For its former name, the first is a deletion.</summary>
internal static class GroupRename
{
    /// <summary>Gets a change for each group of a store.</summary>
    /// <param name="groups">The store's entries.</param>
    /// <param name="store">Its new name.</param>
    /// <param name="kept">Why it gets a kept name; null if it gets an ordinary one.</param>
    public static IEnumerable<CatalogChange> Of(CatalogChange[] groups, string store, KeptState? kept) =>
        from entry in groups
        let old = entry.Group
        let name = PartitionName.TryParse(old.Name, out PartitionName part) ? $"{part with { Store = store }}" : store
        select new CatalogChange(new GroupRecord(old.Id, name, old.Kind), 0)
        {
            Source = GroupSource.Rename,
            RenamedFrom = old.Name,
            Kept = kept,
        };

    /// <summary>Tells whether a group still has its former name, and the new one may be used.</summary>
    public static bool IsPossible(CatalogState state, CatalogChange rename) =>
        state.Level.Allows(Feature.KeptCopies)
        && state.Groups.GetValueOrDefault(rename.RenamedFrom!) is { } entry && entry.Group.Id == rename.Group.Id
        && !state.Groups.ContainsKey(rename.Group.Name)
        && !state.Local.ContainsKey(PartitionName.StoreOf(rename.Group.Name))
        && (rename.Kept is not null || !LowersEpoch(state, entry, rename.Group.Name));

    /// <summary>Tells whether a name had a later store than a kept one. Its fencing tokens would go back.</summary>
    public static bool LowersEpoch(CatalogState state, CatalogChange kept, string name) =>
        kept.Group.Kind == GroupKind.KeyValueStore && state.LastEpochOf(name).Epoch > (kept.Kept?.HighestEpoch ?? 0);
}
