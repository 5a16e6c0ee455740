using Harness.Drivers;
using Harness.Proxies;
using Harness.Runs;
using Harness.Workloads;
using KvProcesses.Clients;
using Replication;
using Replication.Geo;

namespace Harness.Regions;

/// <summary>A region with one cluster, and clients inside it that no cut between regions affects.</summary>
internal sealed class Region : IAsyncDisposable
{
    private static readonly TimeSpan CallTimeout = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan AttemptTimeout = TimeSpan.FromSeconds(2);
    private readonly LoopbackPlacement _placement;
    private readonly ReplicationClient[] _pinned;
    private int _restarts;

    /// <param name="nodeOffset">How many nodes the earlier clusters of the run have.</param>
    /// <param name="log">A log that takes the place of the store in links and faults.</param>
    public Region(
        string name, int nodeOffset, TestOptions options, string directory, string stores = ClusterClient.Group,
        string? log = null)
    {
        Name = name;
        NodeProgram program = NodeProgram.KeyValue with
        {
            Assembly = options.Program ?? NodeProgram.KeyValue.Assembly,
            Group = log ?? ClusterClient.Group,

            // Several clusters share the machine.
            Options = ["--connect-timeout", "3s", "--stores", stores, .. log is null ? [] : new[] { "--logs", log }],
        };
        _placement = new LoopbackPlacement(options.Nodes);
        ClusterSpec spec = new(options.Nodes, directory, program) { NodeOffset = nodeOffset, WaitsWhenWiped = true };
        Driver = new ProcessDriver(spec, _placement);
        Client = Connect(Driver.Nodes);
        Log = log is null ? null : Client.ReplicatedLog(log);
        _pinned = [.. Driver.Nodes.Select(node => Connect([node]))];
    }

    public string Name { get; }

    public IClusterDriver Driver { get; }

    public ReplicationClient Client { get; }

    public RemoteKeyValueStore Store => Client.KeyValueStore(ClusterClient.Group);

    public IReplicatedLog? Log { get; }

    public ReplicationClientOptions Options =>
        new ClientTargets(Driver.Nodes, Driver).Options(CallTimeout, AttemptTimeout);

    public GroupLinks Links => Client.Links(Driver.Program.Group);

    /// <summary>Gets a count that rises before each restart of a node.</summary>
    public int Restarts => Volatile.Read(ref _restarts);

    public RemoteKeyValueStore StoreAt(int node) => _pinned[node - 1].KeyValueStore(ClusterClient.Group);

    public GroupLinks LinksAt(int node) => _pinned[node - 1].Links(Driver.Program.Group);

    /// <summary>Opens routes from a region to this one's nodes.</summary>
    public ClusterAddress AddressFrom(string region, Wan wan) =>
        new([.. Driver.Nodes.Select(node => wan.Route(region, Name, _placement.ListenOf(node)))]);

    public async Task StartAsync()
    {
        await Driver.SetUpAsync();
        await Task.WhenAll(Driver.Nodes.Select(Driver.StartAsync));
    }

    public Task RestartAsync(int node)
    {
        Interlocked.Increment(ref _restarts);
        return Driver.StartAsync(node);
    }

    public ValueTask DisposeAsync()
    {
        Client.Dispose();
        Array.ForEach(_pinned, client => client.Dispose());
        return Driver.DisposeAsync();
    }

    private ReplicationClient Connect(IReadOnlyList<int> nodes) =>
        new ClientTargets(nodes, Driver).Connect(CallTimeout, AttemptTimeout);
}
