using Replication.Hosting;
using Replication.Primitives;

namespace Replication.Cluster.Record.Shell;

/// <summary>Describes the catalog's groups as users see them: one name for all partitions.</summary>
internal static class StoreListing
{
    public static IEnumerable<StoreInfo> Of(CatalogState state) => state.Groups.Values
        .Where(change => !PartitionName.TryParse(change.Group.Name, out PartitionName name) || name.Index == 0)
        .Where(change => !KeptName.IsKept(change.Group.Name))
        .Select(InfoOf);

    /// <summary>Describes a store by the creation of its first group.</summary>
    public static StoreInfo InfoOf(CatalogChange first) =>
        new(PartitionName.StoreOf(first.Group.Name), first.Group.Kind!.Value, first.Group.Id, IsInCatalog: true)
        {
            Replicas = first.Replicas > 0 ? first.Replicas : null,
            Partitions = PartitionName.TryParse(first.Group.Name, out PartitionName name) ? name.Count : null,
            Origin = first.Group.Origin,
        };

    /// <exception cref="CatalogException">The store has another kind or layout.</exception>
    public static void Require(StoreInfo store, GroupKind kind, StoreLayout layout)
    {
        if (layout.Origin is not null && layout.Origin != store.Origin)
        {
            string content = store.Origin is { } other
                ? $" as another restore, of '{other.Store}' from backup {other.Backup}"
                : "";
            throw new CatalogException(
                CatalogError.NameConflict,
                $"'{store.Name}' already exists{content}. A restore never overwrites data: choose another name.");
        }

        if (store.Kind != kind)
        {
            throw new CatalogException(
                CatalogError.NameConflict,
                $"'{store.Name}' already exists as a {store.Kind}. Choose another name, or delete it first.");
        }

        if (!layout.Matches(store))
        {
            throw new CatalogException(
                CatalogError.NameConflict,
                $"'{store.Name}' already exists with another layout (replicas: {(object?)store.Replicas ?? "all"}, "
                    + $"partitions: {(object?)store.Partitions ?? "none"}). Ask for that layout. 'replication store "
                    + "update' changes the replicas. For other partitions, export the data and import it elsewhere.");
        }
    }
}
