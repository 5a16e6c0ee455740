using Harness.Streams;
using Replication;

namespace Harness.Operations.Clients;

/// <summary>The clients that run throughout. They are never restarted, and know only the first nodes' addresses.
/// </summary>
internal sealed class Application : IAsyncDisposable
{
    private readonly CancellationTokenSource _stop = new();
    private readonly List<Task> _running = [];
    private readonly List<StoreClient> _stores = [];
    private readonly CallRecorder _recorder;
    private readonly GeoReplicationClient? _linked;
    private readonly ReplicationClient _east;

    public Application(Site east, Site? west, CallRecorder recorder)
    {
        _recorder = recorder;
        _linked = west is null ? null : new(east.ClientOptions("client"), west.ClientOptions("client"));
        _east = _linked?.Clusters[0] ?? new(east.ClientOptions("client"));
        Log = new(_linked?.ReplicatedLog(Names.Log) ?? _east.ReplicatedLog(Names.Log), recorder, Incidents);
        _stores.Add(new(
            Names.Store, _linked?.KeyValueStore(Names.Store) ?? _east.KeyValueStore(Names.Store), _ => true, recorder,
            Incidents));
        Lock = new(_stores[0].Store, Incidents);
    }

    public Incidents Incidents { get; } = new();

    public IReadOnlyList<StoreClient> Stores => _stores;

    public LogClient Log { get; }

    public LockClient Lock { get; }

    public IEnumerable<string> Groups => _stores.Select(store => store.Group).Append(Names.Log);

    public IEnumerable<Ledger> Ledgers => _stores.Select(store => store.Ledger).Append(Log.Ledger);

    public async Task StartAsync()
    {
        PartitionedStore orders = await (_linked?.OpenPartitionedStoreAsync(Names.Partitioned)
            ?? _east.OpenPartitionedStoreAsync(Names.Partitioned));
        _stores.AddRange(orders.Partitions.Select((partition, index) => new StoreClient(
            Names.PartitionOf(index), partition, key => orders.PartitionOf(key) == index, _recorder, Incidents)));
        _running.AddRange(_stores.Select(store => store.RunAsync(_stop.Token)));
        _running.AddRange([Log.RunAsync(_stop.Token), Lock.RunAsync(_stop.Token)]);
    }

    /// <summary>Starts to use a store that a deploy has added, and waits for the first write.</summary>
    public Task UseAsync(string store)
    {
        _stores.Add(new(store, _east.KeyValueStore(store), _ => true, _recorder, Incidents));
        _running.Add(_stores[^1].RunAsync(_stop.Token));
        return _stores[^1].AwaitProgressAsync();
    }

    /// <summary>Waits for a new write to each group that is linked.</summary>
    public Task AwaitLinkedProgressAsync() => Task.WhenAll(
        _stores.Where(store => Names.Linked.Contains(Names.StoreOf(store.Group)))
            .Select(store => store.AwaitProgressAsync()).Append(Log.AwaitProgressAsync()));

    /// <summary>Checks every client at the end of a step.</summary>
    public async Task CheckAsync(Losses losses)
    {
        await Task.WhenAll([.. _stores.Select(store => store.CheckAsync(losses)), Log.CheckAsync(losses)]);
        await Lock.CheckAsync();
        Incidents.Settle();
        losses.Clear();
    }

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await Task.WhenAll(_running);
        _linked?.Dispose();
        _east.Dispose();
        _stop.Dispose();
    }
}
