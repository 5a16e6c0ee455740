using Replication.Groups.Shell;
using Replication.Hosting;
using Replication.Raft.Primitives;
using Replication.Storage.Identity;
using static Replication.TestSupport.TestCluster;

namespace Replication.Tests.Repair;

/// <summary>Hosts whose store has one large value in a file of its own, which no compaction replaces.</summary>
public abstract class RepairTest : IAsyncLifetime
{
    protected const string Audit = "audit";
    private readonly Dictionary<int, InMemoryFileSystem> _disks = [];

    protected static ReadOnlyMemory<byte> Value { get; } = RandomBytes(40 << 10);

    protected TimeSpan ScrubInterval { get; set; } = TimeSpan.FromMilliseconds(50);

    protected Action<ReplicaHostOptions> Configure { get; set; } = _ => { };

    protected Action<ReplicaHostDefinition> Define { get; set; } = _ => { };

    protected Func<ITransport, ITransport> WrapTransport { get; set; } = transport => transport;

    private protected TestCluster Cluster { get; private set; } = null!;

    public ValueTask InitializeAsync() => ValueTask.CompletedTask;

    public ValueTask DisposeAsync() => Cluster.DisposeAsync();

    protected static string FolderOf(string group) => DirectoryLayout.StateOf(GroupId.FromName(group));

    protected async Task StartAsync(int nodes, int witness = 0)
    {
        Cluster = new()
        {
            Configure = Configure + (options => options.ScrubInterval = ScrubInterval),
            Define = Define,
            WrapTransport = WrapTransport,
        };
        ClusterMember[] members =
            [.. Enumerable.Range(1, nodes).Select(id => Member(id) with { IsWitness = id == witness })];
        foreach (NodeId id in members.Select(member => member.NodeId))
        {
            DataDirectory.Initialize(_disks[id.Value] = new(), ClusterId, id, members, Guid.NewGuid());
            await RestartAsync(id.Value);
        }

        await PutAsync(1, "key", Value);
        await Task.WhenAll(_disks.Keys.Where(id => id != witness).Select(CheckpointAsync));
    }

    protected ReplicaHost Node(int id) => Cluster.Hosts.Single(host => host.NodeId.Value == id);

    protected KeyValueStore StoreAt(int node) => Node(node).KeyValueStore(Store);

    protected InMemoryFileSystem Disk(int node) => _disks[node];

    protected Task StopAsync(int node) => Cluster.StopNodeAsync(Node(node));

    protected Task RestartAsync(int node, IFileSystem? disk = null) => Cluster.StartNodeAsync(node, disk ?? Disk(node));

    protected Task PutAsync(int node, string key, ReadOnlyMemory<byte> value) =>
        UntilAsync(async () => (await StoreAt(node).TryPutAsync(Bytes(key), value)).Outcome == WriteOutcome.Committed);

    /// <summary>Waits until a node serves a linearizable read, and checks its value.</summary>
    protected Task ServesAsync(int node, string key = "key") => UntilAsync(async () =>
    {
        try
        {
            Assert.Equal(Value.ToArray(), (await StoreAt(node).GetAsync(Bytes(key))).Value.ToArray());
            return true;
        }
        catch (ReplicationException error) when (error.IsSafeToRetry)
        {
            return false;
        }
    });

    protected Task FindsDamageAsync(int node) => UntilAsync(() => StoreAt(node).Replica.Group.Repair!.Count > 0);

    protected async Task CheckpointAsync(int node)
    {
        await ServesAsync(node);
        var applied = (await StoreAt(node).GetAsync(Bytes("key"), ReadConsistency.ConsistentPrefix)).AppliedId.Index;
        ((HostedGroupClient)StoreAt(node).Replica.Group).RequestCheckpoint();
        await UntilAsync(() => Node(node).Status(Store).CheckpointId.Index >= applied);
    }

    protected string ValueFile(int node) => StoreAt(node).Replica.Group.Repair!.Engine.Store.Current.ValueFiles[0].Path;

    /// <summary>Flips a bit in the middle of a file. A second call restores it.</summary>
    protected void Flip(int node, string path)
    {
        using IFile file = Disk(node).Open(path, FileOpenMode.Existing);
        byte[] one = new byte[1];
        Assert.Equal(1, file.Read(file.Length / 2, one));
        file.Write(file.Length / 2, [(byte)(one[0] ^ 1)]);
    }

    private static byte[] RandomBytes(int count)
    {
        byte[] bytes = new byte[count];
        new Random(1).NextBytes(bytes);
        return bytes;
    }
}
