using System.Collections.Concurrent;
using System.Net;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using Replication.Etcd;
using Replication.Faster;
using Replication.Grpc;
using Replication.Hosting;

namespace Replication.Compatibility.Tests.Support;

/// <summary>Up to four nodes in this process, with real directories, gRPC on loopback and the etcd API.</summary>
/// <param name="root">The folder that holds the data directories.</param>
/// <param name="minute">The start time, counted from a fixed date so that nothing in a fixture expires.</param>
internal sealed class FixtureNodes(string root, int minute) : IAsyncDisposable
{
    public static readonly Guid ClusterId = new("5b0e8c1e-74d2-4c3a-9f61-2a7d3e9b0c03");
    public static readonly DateTimeOffset Date = new(2026, 1, 1, 0, 0, 0, TimeSpan.Zero);
    public static readonly TimeSpan Patience = TimeSpan.FromMinutes(2);

    private readonly FixedDate _time = new(Date.AddMinutes(minute));
    private readonly ConcurrentDictionary<int, ReplicaHost> _hosts = [];
    private readonly ConcurrentDictionary<int, EtcdServer> _servers = [];

    public Guid Id { get; init; } = ClusterId;

    public IReadOnlyList<int> Ports { get; init; } = FreePorts.Take(4);

    /// <summary>Gets or sets the engine. Only a definition tells the built-in one.</summary>
    public IKeyValueEngineFactory Engines { get; set; } = Activator.CreateInstance<ReplicaHostDefinition>().Engines;

    /// <summary>Gets or sets what changes the definition of each node that starts.</summary>
    public Action<ReplicaHostDefinition>? Define { get; set; }

    /// <summary>Gets the key file of node 1. The other nodes are not encrypted.</summary>
    public string? KeyPath { get; init; }

    /// <summary>Gets the files of each node, if they are not its folder.</summary>
    public Func<int, IFileSystem>? Disks { get; init; }

    public long CheckpointLogBytes { get; init; } = 64 << 20;

    public Func<int, ILoggerFactory> LoggerOf { get; init; } = _ => NullLoggerFactory.Instance;

    public ICollection<ReplicaHost> Hosts => _hosts.Values;

    public ReplicaHost this[int node] => _hosts[node];

    public ClusterMember Member(int node) => new(new(node), new Uri($"http://127.0.0.1:{Ports[node - 1]}"));

    public PhysicalFileSystem FilesOf(int node) => new(Path.Combine(root, $"node{node}"));

    /// <summary>Creates the directories of a new cluster.</summary>
    public void Initialize(int nodes)
    {
        ClusterMember[] founders = [.. Enumerable.Range(1, nodes).Select(Member)];
        foreach (ClusterMember node in founders)
        {
            DataDirectory.Initialize(FilesOf(node.NodeId.Value), Id, node.NodeId, founders, Guid.NewGuid());
        }
    }

    public Task StartAsync(params int[] nodes) => Task.WhenAll(nodes.Select(StartNodeAsync));

    /// <summary>Opens a node's etcd port. That turns etcd mode on, so it would hide a lost mode.</summary>
    public async Task<EtcdGateway> ServeEtcdAsync(int node)
    {
        if (!_servers.TryGetValue(node, out EtcdServer? server))
        {
            server = await EtcdServer.StartAsync(this[node], new() { Listen = new(IPAddress.Loopback, 0) });
            _servers[node] = server;
        }

        EtcdGateway gateway = new(server.Address);
        await gateway.WaitForHealthAsync();
        return gateway;
    }

    public async Task StopAsync(int node)
    {
        if (_servers.TryRemove(node, out EtcdServer? server))
        {
            await server.DisposeAsync();
        }

        if (_hosts.TryRemove(node, out ReplicaHost? host))
        {
            await host.DisposeAsync();
        }
    }

    /// <summary>Stops all nodes, and then starts the given ones.</summary>
    public async Task RestartAsync(params int[] nodes)
    {
        await DisposeAsync();
        await StartAsync(nodes);
    }

    public async ValueTask DisposeAsync() => await Task.WhenAll(_hosts.Keys.Select(StopAsync));

    private async Task StartNodeAsync(int node)
    {
        // The directories hold the ports of the run that wrote them.
        GrpcTransportOptions network = new() { Listen = new(IPAddress.Loopback, Ports[node - 1]) };
        foreach (ClusterMember member in Enumerable.Range(1, Ports.Count).Select(Member))
        {
            network.PeerAddresses[member.NodeId] = network.AdvertisedAddresses[member.NodeId] = member.Address;
        }

        DataDirectory directory = DataDirectory.Open(Disks?.Invoke(node) ?? FilesOf(node), Id, new(node));
        GrpcTransport transport = new(network, directory, time: _time);
        ReplicaHostDefinition definition = new()
        {
            Options = new()
            {
                ClusterId = Id,
                NodeId = new(node),
                EncryptionKey = node == 1 ? KeyPath : null,
                CheckpointLogBytes = CheckpointLogBytes,
                ElectionTimeoutMin = TimeSpan.FromSeconds(1),
                ElectionTimeoutMax = TimeSpan.FromSeconds(2),
                ReadTimeout = TimeSpan.FromMinutes(1),
                WriteTimeout = TimeSpan.FromMinutes(1),
            },
            Directory = directory,
            Engines = Engines,
            Records = new FasterRecordLogFactory(),
            Transport = transport,
            TimeProvider = _time,
            LoggerFactory = LoggerOf(node),
            KeyValueStores = { "kv" },
            ReplicatedLogs = { "log" },
        };
        Define?.Invoke(definition);
        _hosts[node] = await ReplicaHost.StartAsync(definition);
        transport.Serve(this[node]);
    }

    private sealed class FixedDate(DateTimeOffset start) : TimeProvider
    {
        private readonly long _started = System.GetTimestamp();

        public override DateTimeOffset GetUtcNow() => start + GetElapsedTime(_started);
    }
}
