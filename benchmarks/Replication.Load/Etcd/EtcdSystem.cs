using System.Diagnostics;
using Google.Protobuf;
using Replication.Load.Delays;
using Replication.Load.Etcd.Api;
using Replication.Load.Measuring;
using Replication.Load.Systems;
using Replication.TestSupport;

namespace Replication.Load.Etcd;

/// <summary>Three etcd nodes; puts go straight to the leader, after a kill to the two that are left in turn.</summary>
internal sealed class EtcdSystem(LoadOptions options) : IElectedSystem
{
    private static readonly TimeSpan Patience = TimeSpan.FromMinutes(2);
    private readonly List<EtcdProcess> _nodes = [];
    private readonly DelayInjector _injector = new(options.Delays);
    private GrpcUnary[] _targets = [];
    private EtcdProcess? _leader;
    private EtcdProcess? _killed;
    private string _version = "";
    private int _turn;
    private long _compacted;

    public string Name => "etcd";

    public string Version => _version;

    public string Description =>
        $"etcd {_version}, default options, compacted before each pass, {options.Connections} connection(s)";

    public IReadOnlyList<StoreCall> Operations =>
        [.. Enum.GetValues<StoreCall>().Except([StoreCall.SessionGet, StoreCall.BoundedGet])];

    public IEnumerable<(int ProcessId, string Directory)> Nodes => _nodes.Select(n => (n.ProcessId, n.DataDirectory));

    private string Cluster => string.Join(',', _nodes.Select(n => $"{n.Name}={n.PeerAddress}"));

    public async Task StartAsync(string directory)
    {
        Directory.CreateDirectory(directory);
        IReadOnlyList<int> ports = FreePorts.Take(6);
        for (int i = 0; i < 3; i++)
        {
            _nodes.Add(new EtcdProcess(i + 1, ports[2 * i], ports[(2 * i) + 1], directory, _injector));
        }

        foreach (EtcdProcess node in _nodes)
        {
            node.Start(Cluster);
        }

        Target([await WaitForLeaderAsync()]);
    }

    public async Task<bool> PutAsync(ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> value,
        CancellationToken cancellationToken)
    {
        GrpcUnary[] targets = _targets;
        GrpcUnary target = targets[(uint)Interlocked.Increment(ref _turn) % targets.Length];
        PutRequest request = new() { Key = UnsafeByteOperations.UnsafeWrap(key),
            Value = UnsafeByteOperations.UnsafeWrap(value) };
        try
        {
            await target.CallAsync("etcdserverpb.KV/Put", request, PutResponse.Parser, cancellationToken);
            return true;
        }
        catch (Exception e) when (e is HttpRequestException or OperationCanceledException or ObjectDisposedException)
        {
            return false;
        }
    }

    /// <summary>Compacts the history, which etcd does not do by default.</summary>
    public async Task PrepareAsync()
    {
        using GrpcUnary grpc = new((await WaitForLeaderAsync()).ClientAddress, Patience);
        using CancellationTokenSource limit = new(Patience);
        StatusResponse status = await grpc.CallAsync(
            "etcdserverpb.Maintenance/Status", new StatusRequest(), StatusResponse.Parser, limit.Token);
        if (status.Header.Revision > _compacted)
        {
            _compacted = status.Header.Revision;
            CompactionRequest request = new() { Revision = _compacted, Physical = true };
            await grpc.CallAsync("etcdserverpb.KV/Compact", request, CompactionResponse.Parser, limit.Token);
        }
    }

    public async Task<IClients> ConnectAsync(Workload load)
    {
        EtcdProcess leader = await WaitForLeaderAsync();
        _leader = leader;
        EtcdProcess target = load.IsAtFollower ? _nodes.First(n => n.IsRunning && n != leader) : leader;
        Uri address = _injector.ForClients(target.ClientAddress);
        EtcdCalls calls = new(load, address);
        int connections = GrpcClients.ConnectionsOf(load.Clients, options.Connections);
        GrpcClients clients = new([address], connections, calls.WriteAsync, calls.ReadAsync)
        {
            Batch = PutAllAsync,
        };
        return await WatchedClients.AddAsync(clients, load, options.Watchers, calls.WatchAsync);
    }

    public ServerTimes Times() => new(
        _nodes.Where(n => n.IsRunning).Aggregate(TimeSpan.Zero, (sum, n) => sum + n.ProcessorTime),
        _leader?.ProcessorTime ?? default);

    public async Task<long> TermAsync() =>
        (long)((await (await WaitForLeaderAsync()).TryStatusAsync())?.RaftTerm
            ?? throw new InvalidOperationException("The leader of etcd doesn't tell its term."));

    public async Task<Func<Task>> PrepareKillAsync()
    {
        EtcdProcess leader = await WaitForLeaderAsync();
        _killed = leader;
        Target(_nodes.Where(n => n != leader));
        return () => leader.KillAsync(Patience);
    }

    public async Task RestoreAsync()
    {
        _killed!.Start(Cluster);
        EtcdProcess leader = await WaitForLeaderAsync();
        ulong target = (await leader.TryStatusAsync())?.RaftIndex ?? 0;
        using CancellationTokenSource limit = new(Patience);
        while (await _killed.TryStatusAsync() is not { } status || status.RaftIndex < target)
        {
            await Task.Delay(20, limit.Token);
        }

        Target([leader]);
    }

    public async Task AddLearnerAsync(CancellationToken limit)
    {
        EtcdProcess leader = await WaitForLeaderAsync();
        ulong target = (await leader.TryStatusAsync())?.RaftIndex
            ?? throw new InvalidOperationException("The leader of etcd did not report its index.");
        IReadOnlyList<int> ports = FreePorts.Take(2);
        EtcdProcess added =
            new(_nodes.Count + 1, ports[0], ports[1], Path.GetDirectoryName(leader.DataDirectory)!, _injector);
        MemberAddRequest request = new() { PeerUrls = { added.PeerAddress }, IsLearner = true };
        await _targets[0].CallAsync("etcdserverpb.Cluster/MemberAdd", request, MemberAddResponse.Parser, limit);
        _nodes.Add(added);
        added.Start(Cluster, "existing");
        while (!((await added.TryStatusAsync())?.RaftAppliedIndex >= target))
        {
            await Task.Delay(100, limit);
        }
    }

    public ValueTask DisposeAsync()
    {
        Target([]);
        _nodes.ForEach(n => n.Dispose());
        _injector.Dispose();
        return ValueTask.CompletedTask;
    }

    public static Task PutAllAsync(GrpcUnary grpc, IReadOnlyList<KeyValuePair<byte[], byte[]>> puts)
    {
        TxnRequest transaction = new();
        foreach ((byte[] key, byte[] value) in puts)
        {
            transaction.Success.Add(new RequestOp
            {
                RequestPut = new PutRequest
                {
                    Key = UnsafeByteOperations.UnsafeWrap(key), Value = UnsafeByteOperations.UnsafeWrap(value),
                },
            });
        }

        return grpc.CallAsync("etcdserverpb.KV/Txn", transaction, TxnResponse.Parser, default);
    }

    private void Target(IEnumerable<EtcdProcess> nodes)
    {
        GrpcUnary[] former = _targets;
        _targets = [.. nodes.Select(n => new GrpcUnary(n.ClientAddress, Patience))];
        foreach (GrpcUnary caller in former)
        {
            caller.Dispose();
        }
    }

    public async Task<EtcdProcess> WaitForLeaderAsync()
    {
        long began = Stopwatch.GetTimestamp();
        while (Stopwatch.GetElapsedTime(began) < Patience)
        {
            foreach (EtcdProcess node in _nodes.Where(n => n.IsRunning))
            {
                if (await node.TryStatusAsync() is { } status && status.Leader != 0
                    && status.Leader == status.Header.MemberId)
                {
                    _version = status.Version;
                    return node;
                }
            }

            await Task.Delay(20);
        }

        throw new TimeoutException($"etcd has no leader after {Patience.TotalSeconds} s.");
    }
}
