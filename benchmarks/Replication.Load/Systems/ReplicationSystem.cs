using KvProcesses.Clients;
using KvProcesses.Processes;
using Replication.Load.Delays;
using Replication.Load.Measuring;
using Replication.TestSupport;

namespace Replication.Load.Systems;

/// <summary>Three node processes and the remote client.</summary>
internal sealed class ReplicationSystem(LoadOptions options, string? build) : IElectedSystem
{
    private static readonly TimeSpan Patience = TimeSpan.FromMinutes(2);
    private readonly IReadOnlyList<int> _etcdPorts = FreePorts.Take(3);
    private NodeCluster? _cluster;
    private ClusterClient? _client;
    private int _leader;
    private int _killed;

    public string Name => build is null ? "Replication" : $"Replication@{Path.GetFileName(build)}";

    public string Description =>
        $"{(build is null ? "this commit" : "another build")}, options as by default, single calls in unary gRPC over "
            + $"{options.Connections} connection(s), pipelined ones by ReplicationClient"
            + (options.Groups > 1 ? $", {options.Groups} groups" : "")
            + (options.LeaseMilliseconds > 0 ? $", leases of {options.LeaseMilliseconds} ms" : "");

    public IReadOnlyList<StoreCall> Operations => Enum.GetValues<StoreCall>();

    public IEnumerable<(int ProcessId, string Directory)> Nodes =>
        _cluster!.NodeIds.Select(id => (_cluster[id].ProcessId, _cluster.DataDirectory(id)));

    public IReadOnlyList<string> NodeOptions { get; init; } = [];

    /// <summary>Gets further stores, which <see cref="ConnectAsync"/> does not load.</summary>
    public IReadOnlyList<string> IdleStores { get; init; } = [];

    public bool ServesEtcd { get; init; }

    public DelayInjector Injector { get; } = new(options.Delays);

    private string Assembly => build is null ? KvNodeProgram.Assembly : ServerProcess.Find(build);

    // The first one is that of the clients that look for the leader.
    private string[] Stores { get; } =
        [ClusterClient.Group, .. Enumerable.Range(2, options.Groups - 1).Select(number => $"kv{number}")];

    public async Task StartAsync(string directory)
    {
        _cluster = await NodeCluster.InitializeAsync(new NodeClusterOptions
        {
            Directory = directory,
            Options =
            [
                "--log-level", "Information", "--stores", string.Join(',', Stores.Concat(IdleStores)),
                "--lease-duration", $"{options.LeaseMilliseconds}ms", .. NodeOptions,
            ],
            OptionsOf = node => ServesEtcd ? ["--etcd", $"127.0.0.1:{_etcdPorts[node - 1]}"] : [],
            Assembly = Assembly,
            Advertise = Injector.ForPeers,
            StartProcess = Injector.Start,
        });
        await _cluster.StartAllAsync();
        _client = new ClusterClient(_cluster);
        await _client.WaitForLeaderAsync(Patience);
    }

    public async Task<Uri> LeaderAsync() => _cluster!.Addresses[await _client!.WaitForLeaderAsync(Patience)];

    public async Task<Uri> LeaderAsync(string group)
    {
        _leader = await _client!.WaitForLeaderAsync(Patience);
        return await TargetAsync(group, isAtFollower: false);
    }

    /// <summary>Moves a group's leadership to the first node, so that each group runs on the same warm code.</summary>
    public async Task<Uri> LeadFromFirstNodeAsync(string group)
    {
        using CancellationTokenSource limit = new(Patience);
        while (await LeaderAsync(group) is var leader && leader != _cluster!.Addresses[1])
        {
            using ReplicationClient client = new(new() { Endpoints = { leader } });
            await client.TransferLeadershipAsync(group, new(1), limit.Token);
            await Task.Delay(100, limit.Token);
        }

        return _cluster!.Addresses[1];
    }

    public async Task<Uri> EtcdLeaderAsync() =>
        new($"http://127.0.0.1:{_etcdPorts[await _client!.WaitForLeaderAsync(Patience) - 1]}");

    public async Task<IClients> ConnectAsync(Workload load)
    {
        _leader = await _client!.WaitForLeaderAsync(Patience);
        Uri[] targets = await Task.WhenAll(
            Stores.Select(async store => Injector.ForClients(await TargetAsync(store, load.IsAtFollower))));
        ReadConsistency consistency = load.Operation switch
        {
            StoreCall.LocalGet => ReadConsistency.ConsistentPrefix,
            StoreCall.BoundedGet => ReadConsistency.BoundedStaleness(TimeSpan.FromSeconds(1)),
            StoreCall.SessionGet => ReadConsistency.Session((await _client.Store.GetAsync(new byte[1])).SessionToken),
            _ => ReadConsistency.Linearizable,
        };
        ReplicationCalls calls = new(load, Stores, targets[0], consistency);
        int connections = GrpcClients.ConnectionsOf(load.Clients, options.Connections);

        // ReplicationClient takes linearizable reads to the leader.
        IClients clients = load.Clients.IsPipelined && load.Operation != StoreCall.FollowerGet
            ? new StoreClients([.. Stores.Zip(targets)], load, consistency, discovers: options.Delays == default)
            : new GrpcClients(targets, connections, calls.WriteAsync, calls.ReadAsync);
        return await WatchedClients.AddAsync(clients, load, options.Watchers, calls.WatchAsync);
    }

    public async Task<bool> PutAsync(ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> value,
        CancellationToken cancellationToken)
    {
        try
        {
            KeyValueWriteResult result = await _client!.PutAsync(key, value, cancellationToken);
            return result.Outcome == WriteOutcome.Committed;
        }
        catch (Exception e) when (e is ReplicationException or OperationCanceledException)
        {
            return false;
        }
    }

    public ServerTimes Times()
    {
        Dictionary<int, TimeSpan> times =
            _cluster!.NodeIds.Where(_cluster.IsRunning).ToDictionary(id => id, id => _cluster[id].ProcessorTime);
        return new ServerTimes(
            times.Values.Aggregate(TimeSpan.Zero, (sum, time) => sum + time), times.GetValueOrDefault(_leader));
    }

    public async Task<long> TermAsync()
    {
        _leader = await _client!.WaitForLeaderAsync(Patience);
        return (await Task.WhenAll(Stores.Select(ViewWithLeaderAsync))).Sum(view => view.Term);
    }

    public NodeLogs Logs() =>
        new(_cluster!.NodeIds.ToDictionary(id => id, id => File.ReadAllLines(_cluster.LogFile(id))));

    public async Task<Func<Task>> PrepareKillAsync()
    {
        _killed = await _client!.WaitForLeaderAsync(Patience);
        NodeProcess leader = _cluster![_killed];
        return () =>
        {
            leader.Kill();
            return leader.WaitForExitAsync(Patience);
        };
    }

    public async Task RestoreAsync()
    {
        await _cluster!.StartAsync(_killed);
        int leader = await _client!.WaitForLeaderAsync(Patience);
        long target = (await _client.ViewAsync(leader))?.CommitIndex ?? 0;
        using CancellationTokenSource limit = new(Patience);
        while ((await _client.ViewAsync(_killed))?.AppliedIndex < target)
        {
            await Task.Delay(20, limit.Token);
        }
    }

    public async Task AddLearnerAsync(CancellationToken limit)
    {
        int leader = await _client!.WaitForLeaderAsync(Patience);
        long target = (await _client.ViewAsync(leader))!.CommitIndex;
        int added = await _cluster!.StartNewAsync();
        ProgramResult result = await KvNodeProgram.RunAsync(
            ["members", "--endpoints", _cluster.Addresses[leader].Authority,
                "--learner", $"{added}={_cluster.Addresses[added].Authority}"],
            Patience, Assembly);
        if (result.ExitCode != 0)
        {
            throw new InvalidOperationException($"members ended with code {result.ExitCode}: {result.Error}");
        }

        using NodeApi node = new(added, _cluster.Addresses[added], ClusterClient.Group);
        while (!((await node.TryViewAsync())?.AppliedIndex >= target))
        {
            await Task.Delay(100, limit);
        }
    }

    public async ValueTask DisposeAsync()
    {
        _client?.Dispose();
        if (_cluster is not null)
        {
            await _cluster.DisposeAsync();
        }

        Injector.Dispose();
    }

    /// <summary>Finds the node that leads a store, or the first that doesn't.</summary>
    private async Task<Uri> TargetAsync(string store, bool isAtFollower)
    {
        int leader = (await ViewWithLeaderAsync(store)).Leader;
        return _cluster!.Addresses[isAtFollower ? _cluster.NodeIds.First(id => id != leader) : leader];
    }

    private async Task<NodeView> ViewWithLeaderAsync(string store)
    {
        using CancellationTokenSource limit = new(Patience);
        using NodeApi node = new(_leader, _cluster!.Addresses[_leader], store);
        while (true)
        {
            if (await node.TryViewAsync() is { Leader: > 0 } view)
            {
                return view;
            }

            await Task.Delay(20, limit.Token);
        }
    }
}
