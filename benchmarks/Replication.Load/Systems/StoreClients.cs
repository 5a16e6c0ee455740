using Replication.Load.Measuring;

namespace Replication.Load.Systems;

/// <summary>Clients that share a <see cref="ReplicationClient"/> for each node.</summary>
internal sealed class StoreClients : IClients
{
    private readonly Dictionary<Uri, ReplicationClient> _clients;
    private readonly RemoteKeyValueStore[] _stores;
    private readonly ReadConsistency _consistency;
    private readonly StoreCall _operation;

    /// <summary>Creates the clients; they take turns at the stores.</summary>
    /// <param name="stores">The stores and the node that is asked for each.</param>
    /// <param name="load">What they do.</param>
    /// <param name="discovers">Whether they may use the addresses that nodes advertise.</param>
    public StoreClients(
        IReadOnlyList<(string Name, Uri Target)> stores, Workload load, ReadConsistency consistency, bool discovers)
    {
        _clients = stores.Select(store => store.Target).Distinct().ToDictionary(
            target => target,
            target => new ReplicationClient(new ReplicationClientOptions
            {
                Endpoints = { target }, ConnectionsPerNode = load.Clients.Connections,
                DiscoverMembers = discovers && !load.IsAtFollower,
            }));
        _stores = [.. stores.Select(store => _clients[store.Target].KeyValueStore(store.Name))];
        (_consistency, _operation) = (consistency, load.Operation);
    }

    public async Task<bool> PutAsync(int client, ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> value)
    {
        try
        {
            RemoteKeyValueStore store = _stores[client % _stores.Length];
            return _operation == StoreCall.Txn
                ? await store.TryCommitAsync(TransactionOf(key, value)) is var result
                    && result.Outcome == WriteOutcome.Committed && result.Succeeded
                : (await store.TryPutAsync(key, value)).Outcome == WriteOutcome.Committed;
        }
        catch (ReplicationException)
        {
            return false;
        }
    }

    public async Task<bool> PutAsync(int client, IReadOnlyList<KeyValuePair<byte[], byte[]>> puts)
    {
        KeyValueBatch batch = new(puts.Count);
        foreach ((byte[] key, byte[] value) in puts)
        {
            batch.Put(key, value);
        }

        try
        {
            return (await _stores[client % _stores.Length].TryWriteAsync(batch)).Outcome == WriteOutcome.Committed;
        }
        catch (ReplicationException)
        {
            return false;
        }
    }

    public async Task<bool> GetAsync(int client, ReadOnlyMemory<byte> key)
    {
        try
        {
            RemoteKeyValueStore store = _stores[client % _stores.Length];
            return _operation == StoreCall.Scan
                ? (await store.ReadRangeAsync(new(LoadKeys.ScanAround(key)), _consistency)).Count == LoadKeys.ScanKeys
                : (await store.GetAsync(key, _consistency)).Level == _consistency.Level;
        }
        catch (ReplicationException)
        {
            return false;
        }
    }

    public void Dispose()
    {
        foreach (ReplicationClient client in _clients.Values)
        {
            client.Dispose();
        }
    }

    private static KeyValueTransaction TransactionOf(ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> value) =>
        new KeyValueTransaction().If(TxnCondition.ModRevision(key, TxnComparison.Less, long.MaxValue)).Then(
            TxnOperation.Get(key), TxnOperation.Put(key, value), TxnOperation.Put(LoadKeys.PartnerOf(key.Span), value));
}
