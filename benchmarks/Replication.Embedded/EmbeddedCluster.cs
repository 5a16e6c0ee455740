using KvProcesses.Processes;
using Replication.Faster;
using Replication.Grpc;
using Replication.Hosting;
using Replication.Kv;
using Replication.Raft.Primitives;
using Replication.Storage.Files;
using Replication.Storage.Identity;

namespace Replication.Embedded;

/// <summary>Three nodes with their data on the disk: the leader of all groups within this process, the followers in two
/// others.</summary>
internal sealed class EmbeddedCluster : IAsyncDisposable
{
    private static readonly TimeSpan Patience = TimeSpan.FromMinutes(5);
    private readonly TemporaryDirectory _files;
    private readonly NodeCluster _others;
    private readonly ReplicaHost _host;

    private EmbeddedCluster(TemporaryDirectory files, NodeCluster others, ReplicaHost host)
    {
        _files = files;
        _others = others;
        _host = host;
    }

    public IReadOnlyList<KeyValueStore> Stores { get; private init; } = [];

    /// <summary>Starts a cluster.</summary>
    /// <param name="groups">How many stores it has.</param>
    /// <param name="leadsAll">Whether this process must lead them all.</param>
    public static async Task<EmbeddedCluster> StartAsync(int groups, bool leadsAll = true)
    {
        TemporaryDirectory files = new("replication-embedded");
        string[] names = [.. Enumerable.Range(1, groups).Select(number => $"store{number}")];
        NodeCluster others = await NodeCluster.InitializeAsync(new NodeClusterOptions
        {
            Directory = files.Path,

            // They start behind this process, and stand for election long after it has won.
            Options =
            [
                "--stores", string.Join(',', names), "--election-timeout-min", "10s", "--election-timeout-max", "20s",
                "--idle-heartbeat-interval", "30s",
            ],
        });
        ReplicaHost host = await StartHostAsync(others, names, leadsAll);
        return new EmbeddedCluster(files, others, host) { Stores = [.. names.Select(host.KeyValueStore)] };
    }

    /// <summary>Starts node 1 in this process and then the others, and waits until each store has a leader.</summary>
    public static async Task<ReplicaHost> StartHostAsync(
        NodeCluster others, string[] names, bool leadsAll, Action<ReplicaHostDefinition>? configure = null)
    {
        DataDirectory directory = DataDirectory.Open(
            new PhysicalFileSystem(others.DataDirectory(1)), others.ClusterId, new NodeId(1));
        ReplicaHostDefinition definition = new()
        {
            Options = new ReplicaHostOptions
            {
                ClusterId = others.ClusterId, NodeId = new NodeId(1),
                IdleHeartbeatInterval = TimeSpan.FromSeconds(30), LeaseDuration = TimeSpan.FromMilliseconds(250),
                AllowSynchronousContinuations = true, DirectLogWrites = names.Length == 1,
            },
            Directory = directory,
            Records = new FasterRecordLogFactory(),
            Transport = new GrpcTransport(
                new GrpcTransportOptions { Listen = new(System.Net.IPAddress.Loopback, others.Addresses[1].Port) },
                directory),
        };
        configure?.Invoke(definition);
        Array.ForEach(names, definition.KeyValueStores.Add);
        ReplicaHost host = await ReplicaHost.StartAsync(definition);
        await Task.WhenAll(others.NodeIds.Skip(1).Select(node => others.StartAsync(node)));
        using CancellationTokenSource deadline = new(Patience);
        while (names.Any(name => host.Status(name).Raft is var raft
            && (leadsAll ? raft.Role != RaftRole.Leader : raft.Leader.IsNone)))
        {
            await Task.Delay(50, deadline.Token);
        }

        return host;
    }

    public async ValueTask DisposeAsync()
    {
        await _host.DisposeAsync();
        await _others.DisposeAsync();
        _files.Dispose();
    }
}
