using System.Collections.Concurrent;
using Replication.Grpc.Tests.Stores;
using Replication.Hosting;
using Replication.Testing.Simulation;

namespace Replication.Grpc.Tests.Doctor;

/// <summary>Gives each test three nodes whose disks and clocks it controls. Node 1 is the preferred leader.</summary>
public abstract class DoctorTest : IAsyncLifetime
{
    private readonly ConcurrentDictionary<int, (InMemoryFileSystem Files, FaultyFileSystem Faults)> _disks = [];
    private readonly ConcurrentDictionary<int, ShiftedClock> _clocks = [];
    private readonly List<Task> _writers = [];
    private volatile bool _isStopping;

    protected ClusterMember[] Members { get; set; } = TestCluster.OnLoopback(3);

    protected Guid ClusterId { get; set; } = TestCluster.ClusterId;

    protected Action<ReplicaHostDefinition> Define { get; set; } = _ => { };

    protected Action<int, GrpcTransportOptions> Configure { get; set; } = (_, _) => { };

    protected Func<ITransport, ITransport> Decorate { get; set; } = transport => transport;

    protected ReplicationClientOptions ClientOptions { get; } = new() { ConnectTimeout = Wait.Patience };

    protected ReplicationClient Client { get; private set; } = null!;

    protected KeyValueStore Store => Cluster[1].KeyValueStore("kv");

    private protected TestCluster Cluster { get; private set; } = null!;

    public ValueTask InitializeAsync() => ValueTask.CompletedTask;

    public async ValueTask DisposeAsync()
    {
        await StopWritersAsync();
        Client.Dispose();
        await Cluster.DisposeAsync();
    }

    protected async Task StartAsync(IKeyValueEngineFactory? engines = null)
    {
        Members[0] = Members[0] with { Priority = 2 };
        Cluster = new(Members)
        {
            Id = ClusterId,
            Define = Define,
            Engines = engines ?? ReplicaHostDefinition.DefaultEngines,
            ConfigureTransport = Configure,
            NewDisk = FaultsOf,
            TimeOf = ClockOf,
            WrapTransport = Decorate,
        };
        ClientOptions.Endpoints.Add(Members[0].Address);
        Client = new(ClientOptions);
        await Cluster.StartNodesAsync([.. Members.Select(member => member.NodeId.Value)]);
        if (engines is null)
        {
            await Store.FillAsync("first");
        }
    }

    protected InMemoryFileSystem FilesOf(int node) => DiskOf(node).Files;

    protected FaultyFileSystem FaultsOf(int node) => DiskOf(node).Faults;

    protected void BeforeEach(FileOperation operation, int node, Action action) => FaultsOf(node).FailOn(
        call =>
        {
            (call.Operation == operation ? action : null)?.Invoke();
            return false;
        },
        0, DiskError.InputOutput);

    protected void ShiftClock(int node, TimeSpan offset) => ClockOf(node).Offset = offset;

    /// <summary>Writes in the background until the test ends or stops it.</summary>
    protected void StartWriter(Func<int, Task> write, int pauseMs = 0) => _writers.Add(Task.Run(async () =>
    {
        for (int i = 0; i < 200_000 && !_isStopping; i++)
        {
            await write(i);
            await Task.Delay(pauseMs);
        }
    }));

    protected async Task StopWritersAsync()
    {
        _isStopping = true;
        await Task.WhenAll(_writers);
    }

    /// <summary>Stops node 3, writes until the others have compacted what it lacks, and starts it again.</summary>
    protected async Task RestartBehindTheLogAsync(Func<Task> write, params string[] groups)
    {
        await Cluster[3].DisposeAsync();
        await write();
        var missed = groups.ToDictionary(group => group, group => Cluster[1].Status(group).Raft.CommitIndex);
        await Wait.UntilAsync(async () =>
        {
            await write();
            return groups.All(group => Enumerable.Range(1, 2)
                .All(node => Cluster[node].Status(group).Raft.CompactedIndex > missed[group]));
        });
        await Cluster.StartNodesAsync(3);
    }

    private ShiftedClock ClockOf(int node) => _clocks.GetOrAdd(node, _ => new());

    private (InMemoryFileSystem Files, FaultyFileSystem Faults) DiskOf(int node) => _disks.GetOrAdd(node, _ =>
    {
        InMemoryFileSystem files = new();
        return (files, new(files));
    });

    private sealed class ShiftedClock : TimeProvider
    {
        public TimeSpan Offset { get; set; }

        public override DateTimeOffset GetUtcNow() => base.GetUtcNow() + Offset;
    }
}
