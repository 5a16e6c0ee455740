using Replication.Hosting;

namespace Replication.Stores;

/// <summary>Creates a store or log that a node declares with partitions, unless it exists.</summary>
internal sealed class DeclaredPartitions
{
    private readonly ReplicationNode _node;
    private readonly string _name;
    private readonly GroupKind _kind;
    private readonly int _count;

    public DeclaredPartitions(ReplicationNode node, IWorkTurns turns, string name, GroupKind kind, int count)
    {
        (_node, _name, _kind, _count) = (node, name, kind, count);
        Check = new(name, turns, CreateAsync) { IsAwaited = true };
        node.Creations[name] = Check.Passed;
    }

    public StartCheck Check { get; }

    public ReplicationNode Node => _node;

    // Returns why the name cannot have this layout.
    private async Task<string?> CreateAsync(CancellationToken token)
    {
        // A restart must not depend on the catalog's majority.
        ReplicaHost host = await _node.GetHostAsync(token).ConfigureAwait(false);
        if (host.Router.PartitionCountOf(_name) == _count && (host.Router.KindOf(_name) ?? _kind) == _kind)
        {
            return null;
        }

        IReadOnlyList<StoreInfo> stores = await host.ListStoresAsync(token).ConfigureAwait(false);
        if (stores.FirstOrDefault(store => store.Name == _name) is { } found)
        {
            return HelperChecks.RefuseLayout(found, _kind, _count);
        }

        if (host.Router.View.Catalog.WasDeleted(_name))
        {
            throw new ReplicationException(
                "It was deleted, and a declaration does not bring it back. Create it again with 'replication store "
                + $"create --partitions {_count}'.");
        }

        try
        {
            await host.CreateStoreAsync(_name, _kind, new() { Partitions = _count }, token).ConfigureAwait(false);
            return null;
        }
        catch (CatalogException error) when (error.Error == CatalogError.NameConflict)
        {
            return $"'{_name}' cannot be created with {_count} partitions. {error.Message}";
        }
    }
}
