using KvProcesses.Processes;
using Replication.Geo;
using Replication.Load.Delays;

namespace Replication.Load.Standby;

/// <summary>A cluster of node processes, which other regions reach through delay proxies.</summary>
internal sealed class Region : IAsyncDisposable
{
    private const double RoundTripMilliseconds = 60;

    private static readonly byte[] Key = "probe"u8.ToArray();
    private static readonly byte[] Value = new byte[256];

    private readonly DelayInjector _proxies = new(default);
    private readonly NodeCluster _nodes;
    private readonly ReplicationClient _client;

    private Region(NodeCluster nodes, string[] stores)
    {
        ReplicationClientOptions options = new();
        foreach (Uri address in nodes.Addresses.Values)
        {
            options.Endpoints.Add(address);
        }

        (_nodes, _client) = (nodes, new(options));
        Stores = [.. stores.Select(name => _client.KeyValueStore(name))];
        Address = new([.. options.Endpoints.Select(node => _proxies.Through(node, RoundTripMilliseconds))]);
    }

    /// <summary>Gets where other regions reach it.</summary>
    public ClusterAddress Address { get; }

    public StandbyCluster Standby => _client.Standby;

    public IReadOnlyList<IKeyValueStore> Stores { get; }

    /// <summary>Gets how many TCP connections from other regions are open.</summary>
    public int Connections => _proxies.Connections;

    public TimeSpan ProcessorTime => new(_nodes.NodeIds.Sum(id => _nodes[id].ProcessorTime.Ticks));

    public static async Task<Region> StartAsync(string program, int nodes, int groups)
    {
        string[] stores = ["kv", .. Enumerable.Range(2, groups - 1).Select(number => $"kv{number}")];
        NodeClusterOptions options =
            new() { Assembly = program, Nodes = nodes, Options = ["--stores", string.Join(',', stores)] };
        return new(await NodeCluster.StartAsync(options), stores);
    }

    public static async Task<bool> TryPutAsync(IKeyValueStore store, CancellationToken limit)
    {
        try
        {
            return (await store.TryPutAsync(Key, Value, cancellationToken: limit)).Outcome == WriteOutcome.Committed;
        }
        catch (ReplicationException)
        {
            return false;
        }
    }

    /// <summary>Repeats a put until it is acknowledged.</summary>
    public static async Task PutAsync(IKeyValueStore store, TimeSpan pause, CancellationToken limit)
    {
        while (!await TryPutAsync(store, limit))
        {
            await Task.Delay(pause, limit);
        }
    }

    /// <summary>Waits until every store has acknowledged a put.</summary>
    public async Task PutEverywhereAsync(CancellationToken limit)
    {
        // Polling all stores during an outage would take the cores from the servers that are ending it.
        await PutAsync(Stores[0], TimeSpan.FromMilliseconds(20), limit);
        await Task.WhenAll(Stores.Skip(1).Select(store => PutAsync(store, TimeSpan.FromMilliseconds(100), limit)));
    }

    public Task KillAsync() => _nodes.KillAllAsync();

    public async ValueTask DisposeAsync()
    {
        _client.Dispose();
        await _nodes.DisposeAsync();
        _proxies.Dispose();
    }
}
