using System.Net;
using Replication.Grpc.Tests.Peers;
using Replication.Hosting;
using Replication.Storage.Engine;
using Replication.Storage.Files;
using Replication.Storage.Identity;
using Replication.Storage.Records;
using Replication.Transport;

namespace Replication.Grpc.Tests;

/// <summary>Real hosts with one store, connected over loopback sockets.</summary>
internal sealed class LoopbackCluster(ClusterMember[] members) : IAsyncDisposable
{
    public const string Store = "kv";
    public static readonly TimeSpan Patience = TimeSpan.FromSeconds(60);

    private readonly Dictionary<int, IFileSystem> _disks = [];
    private readonly Dictionary<int, ReplicaHost> _hosts = [];

    public Action<int, GrpcTransportOptions> Configure { get; init; } = (_, _) => { };

    public Action<ReplicaHostDefinition> Define { get; init; } = _ => { };

    public Func<ITransport, ITransport> Decorate { get; init; } = transport => transport;

    public IKeyValueEngineFactory Engines { get; init; } = ReplicaHostDefinition.DefaultEngines;

    public Guid ClusterId { get; init; } = MemoryJudge.Cluster;

    public TimeProvider? TransportTime { get; init; }

    public Func<int, TimeProvider> HostTimeOf { get; init; } = _ => TimeProvider.System;

    public Func<int, IFileSystem> DiskOf { get; init; } = _ => new InMemoryFileSystem();

    /// <summary>Gets how many of the nodes found the cluster. The others wait to be added.</summary>
    public int Founders { get; init; } = members.Length;

    public Dictionary<int, GrpcTransport> Transports { get; } = [];

    public ReplicaHost this[int node] => _hosts[node];

    public IReadOnlyDictionary<int, IFileSystem> Disks => _disks;

    /// <summary>Makes node 1 win the elections, and keep the lead on a busy machine.</summary>
    public static void PreferFirstNode(ReplicaHostDefinition node)
    {
        node.Options.ElectionTimeoutMin = TimeSpan.FromSeconds(node.Options.NodeId.Value == 1 ? 1 : 30);
        node.Options.ElectionTimeoutMax = node.Options.ElectionTimeoutMin * 1.2;
    }

    public static async Task UntilAsync(Func<Task<bool>> condition)
    {
        using CancellationTokenSource patience = new(Patience);
        while (!await condition())
        {
            await Task.Delay(20, patience.Token);
        }
    }

    public async Task StartAsync(params int[] nodes)
    {
        foreach (int node in nodes)
        {
            ClusterMember self = members[node - 1];
            if (_disks.TryAdd(node, DiskOf(node)) && !DataDirectory.IsInitialized(_disks[node]))
            {
                ClusterMember[] founders = members[..Founders];
                if (node <= Founders)
                {
                    DataDirectory.Initialize(_disks[node], ClusterId, self.NodeId, founders, Guid.NewGuid());
                }
                else
                {
                    DataDirectory.InitializeToJoin(
                        _disks[node], ClusterId, self.NodeId, [.. founders, self], Guid.NewGuid());
                }
            }

            DataDirectory directory = DataDirectory.Open(_disks[node], ClusterId, self.NodeId);
            GrpcTransportOptions options = new()
            {
                Listen = new IPEndPoint(IPAddress.Loopback, self.Address.Port),
                ConnectTimeout = Patience,
                StopGrace = TimeSpan.Zero,
            };
            Configure(node, options);
            GrpcTransport transport = Transports[node] = new(options, directory, null, TransportTime);
            ReplicaHostDefinition definition = new()
            {
                Options = new() { ClusterId = ClusterId, NodeId = self.NodeId },
                Directory = directory,
                Records = new SegmentRecordLogFactory(),
                Engines = Engines,
                Transport = Decorate(transport),
                TimeProvider = HostTimeOf(node),
                KeyValueStores = { Store },
            };
            Define(definition);
            _hosts[node] = await ReplicaHost.StartAsync(definition);
            transport.Serve(_hosts[node]);
        }
    }

    public async ValueTask DisposeAsync()
    {
        foreach (ReplicaHost host in _hosts.Values)
        {
            await host.DisposeAsync();
        }
    }
}
