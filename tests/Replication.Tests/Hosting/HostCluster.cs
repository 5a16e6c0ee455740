using System.Text;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using Replication.Hosting;
using Replication.Raft.Primitives;
using Replication.Storage.Engine;
using Replication.Storage.Files;
using Replication.Storage.Identity;
using Replication.Storage.Records;
using Replication.Transport;
using Replication.Transport.InMemory;

namespace Replication.Tests.Hosting;

/// <summary>Three real hosts, with their threads, over disks and a network in memory.</summary>
internal sealed class HostCluster : IAsyncDisposable
{
    public const string Store = "orders";
    public static readonly TimeSpan Patience = TimeSpan.FromSeconds(30);
    public static readonly Guid ClusterId = new("6f1b9f0e-8f0b-4a53-a3a5-0d6d6f3d9c11");
    private readonly Dictionary<int, ReplicaHost> _hosts = [];
    private readonly Dictionary<int, InMemoryFileSystem> _disks = [];

    public Guid Id { get; init; } = ClusterId;

    public InMemoryNetwork Network { get; } = new();

    public Action<ReplicaHostOptions> Configure { get; init; } = _ => { };

    public Action<ReplicaHostDefinition> Define { get; init; } = _ => { };

    public Func<ITransport, ITransport> WrapTransport { get; init; } = transport => transport;

    public IKeyValueEngineFactory Engines { get; init; } = new LsmEngineFactory();

    public TimeProvider Time { get; set; } = TimeProvider.System;

    public ILoggerFactory Loggers { get; set; } = NullLoggerFactory.Instance;

    public IReadOnlyCollection<ReplicaHost> Hosts => _hosts.Values;

    public static async Task<HostCluster> StartAsync(
        Action<ReplicaHostOptions>? configure = null, Action<ReplicaHostDefinition>? define = null,
        TimeProvider? time = null, IReadOnlyList<ClusterMember>? founders = null, Guid? id = null,
        Func<ITransport, ITransport>? wrap = null)
    {
        HostCluster cluster = new()
        {
            Configure = configure ?? (_ => { }), Define = define ?? (_ => { }), Time = time ?? TimeProvider.System,
            Id = id ?? ClusterId, WrapTransport = wrap ?? (transport => transport),
        };
        IReadOnlyList<ClusterMember> members = founders ?? [.. Enumerable.Range(1, 3).Select(Member)];
        foreach (ClusterMember member in members)
        {
            InMemoryFileSystem disk = new();
            DataDirectory.Initialize(disk, cluster.Id, member.NodeId, members, Guid.NewGuid());
            cluster._disks.Add(member.NodeId.Value, disk);
            await cluster.StartNodeAsync(member.NodeId.Value);
        }

        return cluster;
    }

    public static ClusterMember Member(int id) => new(new NodeId(id), new Uri($"http://node{id}"));

    /// <summary>Starts a node that no group has taken in yet.</summary>
    public async Task<ReplicaHost> StartJoinerAsync(int id)
    {
        InMemoryFileSystem disk = new();
        ClusterMember[] known = [.. _hosts.Keys.Append(id).Select(Member)];
        DataDirectory.InitializeToJoin(disk, Id, new NodeId(id), known, Guid.NewGuid());
        _disks.Add(id, disk);
        return await StartNodeAsync(id);
    }

    public async Task<ReplicaHost> StartNodeAsync(int id, IFileSystem? disk = null)
    {
        // Patient enough that a busy machine, on which a thread waits its turn, brings no needless election.
        ReplicaHostOptions options = new()
        {
            ClusterId = Id,
            NodeId = new NodeId(id),
            HeartbeatInterval = TimeSpan.FromMilliseconds(100),
            ElectionTimeoutMin = TimeSpan.FromSeconds(1),
            ElectionTimeoutMax = TimeSpan.FromSeconds(1.5),
        };
        Configure(options);
        ReplicaHostDefinition definition = new()
        {
            Options = options,
            Directory = DataDirectory.Open(disk ?? _disks[id], Id, new NodeId(id)),
            Records = new SegmentRecordLogFactory(),
            Transport = WrapTransport(Network.CreateTransport(new NodeId(id))),
            Engines = Engines,
            TimeProvider = Time,
            LoggerFactory = Loggers,
        };
        definition.KeyValueStores.Add(Store);
        definition.ReplicatedLogs.Add("audit");
        Define(definition);
        _hosts[id] = await ReplicaHost.StartAsync(definition);
        return _hosts[id];
    }

    public InMemoryFileSystem DiskOf(int id) => _disks[id];

    public async Task StopNodeAsync(ReplicaHost host)
    {
        _hosts.Remove(host.NodeId.Value);
        await host.DisposeAsync();
    }

    /// <summary>Stops a node as a power loss would, heals the network, and returns the node's disk.</summary>
    public async Task<InMemoryFileSystem> CutPowerAsync(int id)
    {
        // Otherwise the node could acknowledge entries that the copy lacks, which is a rollback and not a crash.
        Network.Isolate(new(id));
        InMemoryFileSystem disk = DiskOf(id).CrashClone();
        await StopNodeAsync(_hosts[id]);
        Network.Heal();
        return disk;
    }

    /// <summary>Waits until one of the hosts leads, the given one if any, and the others follow it.</summary>
    public async Task<ReplicaHost> LeaderAsync(string group = Store, int? node = null)
    {
        using CancellationTokenSource patience = new(Patience);
        while (!patience.IsCancellationRequested)
        {
            ReplicaHost? leader = _hosts.Values.FirstOrDefault(host => host.Status(group).Raft.Role == RaftRole.Leader);
            if (leader is not null && (node is null || leader.NodeId.Value == node)
                && _hosts.Values.All(host => host.Status(group).Raft.Leader == leader.NodeId))
            {
                return leader;
            }

            await Task.Delay(5);
        }

        throw new TimeoutException($"No leader of {group} that all follow:\n" + string.Join('\n', _hosts.Values.Select(
            host => $"node {host.NodeId}: {host.Status(group).Raft}, fault: {host.Fault?.Message ?? "none"}")));
    }

    /// <summary>Creates a group on every host, as its users do.</summary>
    public Task CreateAsync(GroupDefinition group) =>
        Task.WhenAll(_hosts.Values.ToArray().Select(host => host.CreateGroupAsync(group)));

    public async Task<ReplicaHost> FollowerAsync()
    {
        ReplicaHost leader = await LeaderAsync();
        return _hosts.Values.First(host => host != leader);
    }

    public async ValueTask DisposeAsync()
    {
        foreach (ReplicaHost host in _hosts.Values.ToArray())
        {
            await host.DisposeAsync();
        }
    }

    /// <summary>Polls a condition, and fails the test if it does not come true.</summary>
    public static Task UntilAsync(Func<bool> condition) => UntilAsync(() => Task.FromResult(condition()));

    /// <inheritdoc cref="UntilAsync(Func{bool})"/>
    public static async Task UntilAsync(Func<Task<bool>> condition)
    {
        using CancellationTokenSource patience = new(Patience);
        while (!await condition())
        {
            Assert.False(patience.IsCancellationRequested, $"The condition did not come true within {Patience}.");
            await Task.Delay(10);
        }
    }

    public static ReadOnlyMemory<byte> Bytes(string text) => Encoding.UTF8.GetBytes(text);

    public static string Text(ReadOnlyMemory<byte> bytes) => Encoding.UTF8.GetString(bytes.Span);
}
