using Replication.Access;
using Replication.Errors;
using Replication.Federation.Adapters;

namespace Replication.Cli.Gateway;

/// <summary>A store in one cluster, or at the primary of two. It owns the clients. Thread-safe.</summary>
/// <remarks>The gateway starts without contacting clusters, so a read finds out that the store has partitions.
/// </remarks>
internal sealed class ClusterConnection : IDisposable
{
    private readonly ReplicationClient _first;
    private readonly GeoReplicationClient? _pair;
    private volatile PartitionedStore _store;

    public ClusterConnection(string store, ReplicationClientOptions first, ReplicationClientOptions? second)
    {
        _pair = second is null ? null : new(first, second);
        _first = _pair?.Clusters[0] ?? new(first);
        _store = PartitionedStore.Of(_pair?.KeyValueStore(store) ?? _first.KeyValueStore(store));
    }

    public PartitionedStore Store => _store;

    public IReplicatedLog Log(string name) => _pair?.ReplicatedLog(name) ?? _first.ReplicatedLog(name);

    /// <summary>Repeats a call on all partitions, if it was refused because the store has them.</summary>
    public async ValueTask<T> CallAsync<T>(Func<PartitionedStore, ValueTask<T>> call, CancellationToken token)
    {
        PartitionedStore store = _store;
        try
        {
            return await call(store);
        }
        catch (GroupNotFoundException error)
            when (store.IsOrdinary && (error is PartitionedNameException || _pair != null))
        {
            if (await FindPartitionsAsync(token) is { IsOrdinary: false } whole)
            {
                return await call(whole);
            }

            throw;
        }
    }

    public async Task<PartitionedStore> FindPartitionsAsync(CancellationToken token)
    {
        try
        {
            return _store is { IsOrdinary: true, Name: var name }
                ? _store = await (_pair?.OpenPartitionedStoreAsync(name, token)
                    ?? _first.OpenPartitionedStoreAsync(name, token))
                : _store;
        }
        catch (GroupNotFoundException)
        {
            return _store;
        }
    }

    /// <summary>Gets a view that passes a caller's identity on.</summary>
    public PartitionedStore OnBehalfOf(PartitionedStore store, Principal principal) =>
        new(store.Name, [.. store.Partitions.Select(partition => new Forwarded(this, partition.Name, principal))]);

    public void Dispose() => (_pair as IDisposable ?? _first).Dispose();

    private sealed class Forwarded(ClusterConnection cluster, string group, Principal principal) : ReadOnlyStore(group)
    {
        public override async ValueTask<KeyValueReadResult> GetAsync(
            ReadOnlyMemory<byte> key, ReadConsistency consistency, CancellationToken cancellationToken) =>
            await (await OpenAsync(cancellationToken)).GetAsync(key, consistency, cancellationToken);

        public override async ValueTask<KeyValuePage> ReadRangeAsync(
            RangeQuery query, ReadConsistency consistency, CancellationToken cancellationToken) =>
            await (await OpenAsync(cancellationToken)).ReadRangeAsync(query, consistency, cancellationToken);

        private async ValueTask<ForwardingReader> OpenAsync(CancellationToken token) =>
            (cluster._pair is { } pair ? await pair.GetPrimaryAsync(Name, token) : cluster._first)
                .KeyValueStore(Name).OnBehalfOf(principal);
    }
}
