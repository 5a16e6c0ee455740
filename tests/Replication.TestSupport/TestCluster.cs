using System.Net;
using System.Text;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using Replication.Geo;
using Replication.Grpc;
using Replication.Hosting;
using Replication.Raft.Primitives;

namespace Replication.TestSupport;

/// <summary>Builds and runs real hosts in this process. Their disks are in memory unless a test gives others.</summary>
/// <remarks>Members from <see cref="InMemory"/> share a network in memory, and declare the store <see cref="Store"/>
/// and the log "audit". Members from <see cref="OnLoopback"/> serve gRPC, and declare the store "kv" as the tool does.
/// </remarks>
public sealed class TestCluster(ClusterMember[] members) : ILinkableCluster
{
    public const string Store = "orders";
    public static readonly Guid ClusterId = new("6f1b9f0e-8f0b-4a53-a3a5-0d6d6f3d9c11");

    private readonly Dictionary<int, ReplicaHost> _hosts = [];
    private readonly List<ReplicationClient> _clients = [];

    public TestCluster()
        : this(InMemory(3))
    {
    }

    public Guid Id { get; init; } = ClusterId;

    /// <summary>Gets how many of the members found the cluster. The others wait to be added.</summary>
    public int Founders { get; init; } = members.Length;

    public Action<ReplicaHostOptions>? Configure { get; init; }

    public Action<int, GrpcTransportOptions>? ConfigureTransport { get; init; }

    public Action<ReplicaHostDefinition>? Define { get; init; }

    public Func<ITransport, ITransport>? WrapTransport { get; init; }

    public IKeyValueEngineFactory Engines { get; init; } = ReplicaHostDefinition.DefaultEngines;

    /// <summary>Gets what makes a node's disk at its first start. An empty one is then initialized.</summary>
    public Func<int, IFileSystem> NewDisk { get; init; } = _ => new InMemoryFileSystem();

    /// <summary>Gets or sets the clock of the hosts, unless <see cref="TimeOf"/> gives each its own.</summary>
    public TimeProvider Time { get; set; } = TimeProvider.System;

    public Func<int, TimeProvider>? TimeOf { get; init; }

    public TimeProvider? TransportTime { get; init; }

    public ILoggerFactory Loggers { get; set; } = NullLoggerFactory.Instance;

    public ClusterMember[] Members => members;

    public InMemoryNetwork Network { get; } = new();

    public Dictionary<int, GrpcTransport> Transports { get; } = [];

    public Dictionary<int, IFileSystem> Disks { get; } = [];

    /// <summary>Gets the hosts, without those that <see cref="StopNodeAsync"/> has stopped.</summary>
    public IReadOnlyCollection<ReplicaHost> Hosts => _hosts.Values;

    public IEnumerable<int> Running => _hosts.Where(host => !host.Value.IsStopping).Select(host => host.Key);

    public ClusterAddress Address => new([.. Running.Order().Select(AddressOf)]);

    /// <summary>Gets a client that starts at the first member.</summary>
    public ReplicationClient Client =>
        field ??= Own(new(new() { Endpoints = { members[0].Address }, CallTimeout = Wait.Patience }));

    private bool IsOnLoopback => members is [{ Address.IsLoopback: true }, ..];

    private string OwnStore => IsOnLoopback ? "kv" : Store;

    public ReplicaHost this[int node] => _hosts.GetValueOrDefault(node)
        ?? throw new KeyNotFoundException($"Node {node} is not running. Running: [{string.Join(", ", Running)}].");

    public static ClusterMember Member(int id) => new(new NodeId(id), new Uri($"http://node{id}"));

    public static ClusterMember[] InMemory(int count) => [.. Enumerable.Range(1, count).Select(Member)];

    public static ClusterMember[] OnLoopback(int count, string scheme = "http") =>
        [.. InMemory(count).Select(m => m with { Address = new($"{scheme}://127.0.0.1:{FreePorts.Take(1)[0]}") })];

    /// <summary>Starts all founders; by default three in memory.</summary>
    public static Task<TestCluster> StartAsync(
        Action<ReplicaHostOptions>? configure = null, Action<ReplicaHostDefinition>? define = null,
        TimeProvider? time = null, IReadOnlyList<ClusterMember>? founders = null, Guid? id = null,
        Func<ITransport, ITransport>? wrap = null) => new TestCluster([.. founders ?? InMemory(3)])
        {
            Configure = configure,
            Define = define,
            Time = time ?? TimeProvider.System,
            Id = id ?? ClusterId,
            WrapTransport = wrap,
        }.StartAllAsync();

    /// <summary>Starts a cluster with a new id on loopback.</summary>
    public static Task<TestCluster> StartOnLoopbackAsync(
        int nodes, Action<ReplicaHostDefinition>? define = null, Action<int, GrpcTransportOptions>? configure = null) =>
        new TestCluster(OnLoopback(nodes)) { Id = Guid.NewGuid(), Define = define, ConfigureTransport = configure }
            .StartAllAsync();

    public static void DefineNothing(ReplicaHostDefinition definition)
    {
        definition.KeyValueStores.Clear();
        definition.ReplicatedLogs.Clear();
    }

    /// <summary>Makes node 1 win the elections, and keep the lead on a busy machine.</summary>
    public static void PreferFirstNode(ReplicaHostDefinition node)
    {
        node.Options.ElectionTimeoutMin = TimeSpan.FromSeconds(node.Options.NodeId.Value == 1 ? 1 : 30);
        node.Options.ElectionTimeoutMax = node.Options.ElectionTimeoutMin * 1.2;
    }

    public static ReadOnlyMemory<byte> Bytes(string text) => Encoding.UTF8.GetBytes(text);

    public static string Text(ReadOnlyMemory<byte> bytes) => Encoding.UTF8.GetString(bytes.Span);

    public InMemoryFileSystem DiskOf(int node) => (InMemoryFileSystem)Disks[node];

    public Uri AddressOf(int node) => MemberOf(node).Address;

    public GroupLinks LinksOf(string group) => Client.Links(group);

    public async Task<TestCluster> StartAllAsync()
    {
        await StartNodesAsync([.. members.Select(member => member.NodeId.Value)]);
        return this;
    }

    public async Task StartNodesAsync(params int[] nodes)
    {
        foreach (int node in nodes)
        {
            await StartNodeAsync(node);
        }
    }

    /// <summary>Starts a node that knows the running ones, and that no group has taken in yet.</summary>
    public Task<ReplicaHost> StartJoinerAsync(int node)
    {
        Disks.Add(node, NewDisk(node));
        DataDirectory.InitializeToJoin(
            Disks[node], Id, new(node), [.. _hosts.Keys.Append(node).Select(MemberOf)], Guid.NewGuid());
        return StartNodeAsync(node);
    }

    /// <summary>Starts or restarts a node, on its own disk or this once on another.</summary>
    public async Task<ReplicaHost> StartNodeAsync(int node, IFileSystem? disk = null)
    {
        ReplicaHostOptions options = new() { ClusterId = Id, NodeId = new(node) };
        if (!IsOnLoopback)
        {
            // A thread that waits its turn on a busy machine must not cause an election.
            options.HeartbeatInterval = TimeSpan.FromMilliseconds(100);
            options.ElectionTimeoutMin = TimeSpan.FromSeconds(1);
            options.ElectionTimeoutMax = TimeSpan.FromSeconds(1.5);
        }

        Configure?.Invoke(options);
        DataDirectory directory = DataDirectory.Open(disk ?? Prepare(node), Id, new(node));
        GrpcTransport? port = IsOnLoopback ? Transports[node] = Listen(node, directory) : null;
        ITransport transport = port ?? Network.CreateTransport(new(node));
        ReplicaHostDefinition definition = new()
        {
            Options = options,
            Directory = directory,
            Records = new SegmentRecordLogFactory(),
            Transport = WrapTransport?.Invoke(transport) ?? transport,
            Engines = Engines,
            TimeProvider = TimeOf?.Invoke(node) ?? Time,
            LoggerFactory = Loggers,
            KeyValueStores = { OwnStore },
        };
        if (!IsOnLoopback)
        {
            definition.ReplicatedLogs.Add("audit");
        }

        Define?.Invoke(definition);
        ReplicaHost host = _hosts[node] = await ReplicaHost.StartAsync(definition);
        port?.Serve(host);
        return host;
    }

    public async Task StopNodeAsync(ReplicaHost host)
    {
        // A restarted node has another host by now.
        if (_hosts.ContainsValue(host))
        {
            _hosts.Remove(host.NodeId.Value);
        }

        await host.DisposeAsync();
    }

    /// <summary>Stops a node in memory as a power loss would, heals the network, and returns the node's disk.</summary>
    public async Task<InMemoryFileSystem> CutPowerAsync(int node)
    {
        // Otherwise the node could acknowledge entries that the copy lacks, which is a rollback and not a crash.
        Network.Isolate(new(node));
        InMemoryFileSystem disk = DiskOf(node).CrashClone();
        await StopNodeAsync(_hosts[node]);
        Network.Heal();
        return disk;
    }

    /// <summary>Waits until one of the hosts leads, the given one if any, and the others follow it.</summary>
    public async Task<ReplicaHost> LeaderAsync(string? group = null, int? node = null)
    {
        group ??= OwnStore;
        string what = $"all of {Hosts.Count} hosts follow {(node is null ? "one leader" : $"node {node}")} in {group}";
        ReplicaHost? leader = null;
        await Wait.UntilAsync(IsLed, () => string.Join('\n', Hosts.Select(Describe)), what);
        return leader!;

        bool IsLed()
        {
            leader = Hosts.FirstOrDefault(host => host.Status(group).Raft.Role == RaftRole.Leader);
            return leader is not null && (node is null || leader.NodeId.Value == node)
                && Hosts.All(host => host.Status(group).Raft.Leader == leader.NodeId);
        }

        string Describe(ReplicaHost host) => $"node {host.NodeId}: {host.Status(group).Raft} {host.Fault?.Message}";
    }

    public async Task<ReplicaHost> FollowerAsync()
    {
        ReplicaHost leader = await LeaderAsync();
        return Hosts.First(host => host != leader);
    }

    /// <summary>Creates a group on every host, as its users do.</summary>
    public Task CreateAsync(GroupDefinition group) =>
        Task.WhenAll(Hosts.ToArray().Select(host => host.CreateGroupAsync(group)));

    /// <summary>Creates a patient client that starts at some nodes, or at all. It ends with the cluster.</summary>
    public ReplicationClient Connect(params int[] endpoints) => Connect(_ => { }, endpoints);

    /// <inheritdoc cref="Connect(int[])"/>
    public ReplicationClient Connect(Action<ReplicationClientOptions> configure, params int[] endpoints)
    {
        ReplicationClientOptions options = new()
        {
            CallTimeout = Wait.Patience,
            AttemptTimeout = Wait.Patience / 3,
            ConnectTimeout = Wait.Patience / 3,
        };
        foreach (int node in endpoints is [] ? Running : endpoints)
        {
            options.Endpoints.Add(AddressOf(node));
        }

        configure(options);
        return Own(new(options));
    }

    public async ValueTask DisposeAsync()
    {
        _clients.ForEach(client => client.Dispose());

        // Each leader would wait seconds for a successor that stops too.
        ReplicaHost[] hosts = [.. Hosts];
        Array.ForEach(hosts, host => host.Definition.Options.StopsAtOnce = members.Length > 1 || hosts.Length > 1);
        await Task.WhenAll(hosts.Select(host => host.DisposeAsync().AsTask()));
    }

    private ClusterMember MemberOf(int node) =>
        members.FirstOrDefault(each => each.NodeId.Value == node) ?? Member(node);

    private IFileSystem Prepare(int node)
    {
        if (!Disks.ContainsKey(node) && !DataDirectory.IsInitialized(Disks[node] = NewDisk(node)))
        {
            ClusterMember[] founders = members[..Founders];
            if (founders.Contains(MemberOf(node)))
            {
                DataDirectory.Initialize(Disks[node], Id, new(node), founders, Guid.NewGuid());
            }
            else
            {
                DataDirectory.InitializeToJoin(
                    Disks[node], Id, new(node), [.. founders, MemberOf(node)], Guid.NewGuid());
            }
        }

        return Disks[node];
    }

    private GrpcTransport Listen(int node, DataDirectory directory)
    {
        GrpcTransportOptions options = new()
        {
            Listen = new IPEndPoint(IPAddress.Loopback, AddressOf(node).Port),
            ConnectTimeout = Wait.Patience,
            StopGrace = TimeSpan.Zero,
        };
        ConfigureTransport?.Invoke(node, options);
        return new(options, directory, null, TransportTime);
    }

    private ReplicationClient Own(ReplicationClient client)
    {
        _clients.Add(client);
        return client;
    }
}
