using Replication.Errors;
using Replication.Grpc;
using Replication.Kv;
using Replication.Load.Measuring;
using Replication.Primitives;

namespace Replication.Load.Systems;

/// <summary>Clients that share a <see cref="ReplicationClient"/> for each node.</summary>
internal sealed class StoreClients : IClients
{
    private readonly Dictionary<Uri, ReplicationClient> _clients;
    private readonly RemoteKeyValueStore[] _stores;
    private readonly ReadConsistency _consistency;

    /// <summary>Creates the clients; they take turns at the stores.</summary>
    /// <param name="stores">The stores and the node that is asked for each.</param>
    /// <param name="load">What they do.</param>
    public StoreClients(IReadOnlyList<(string Name, Uri Target)> stores, Workload load)
    {
        _clients = stores.Select(store => store.Target).Distinct().ToDictionary(
            target => target,
            target => new ReplicationClient(new ReplicationClientOptions
            {
                Endpoints = { target }, ConnectionsPerNode = load.Clients.Connections,
            }));
        _stores = [.. stores.Select(store => _clients[store.Target].KeyValueStore(store.Name))];
        _consistency = load.Operation == StoreCall.LocalGet
            ? ReadConsistency.ConsistentPrefix : ReadConsistency.Linearizable;
    }

    public async Task<bool> PutAsync(int client, ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> value)
    {
        try
        {
            return (await _stores[client % _stores.Length].PutAsync(key, value)).Outcome == WriteOutcome.Committed;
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
            return (await _stores[client % _stores.Length].WriteAsync(batch)).Outcome == WriteOutcome.Committed;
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
            await _stores[client % _stores.Length].GetAsync(key, _consistency);
            return true;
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
}
