using Replication.Hosting;
using Replication.Raft.Primitives;

namespace Replication.Generated;

/// <summary>A single node in memory, on which each family has its own prefix.</summary>
public sealed class Node(ReplicaHost host) : IAsyncDisposable
{
    public IKeyValueStore Store { get; } = host.KeyValueStore("items");

    public IReplicatedLog Records { get; } = host.ReplicatedLog("records");

    public IReplicatedLog Events { get; } = host.ReplicatedLog("events");

    public static async Task<Node> StartAsync()
    {
        (Guid cluster, NodeId id) = (Guid.NewGuid(), new(1));
        InMemoryFileSystem disk = new();
        DataDirectory.Initialize(disk, cluster, id, [new(id, new("http://node1"))], Guid.NewGuid());
        return new(await ReplicaHost.StartAsync(new()
        {
            Options = new() { ClusterId = cluster, NodeId = id },
            Directory = DataDirectory.Open(disk, cluster, id),
            Records = new SegmentRecordLogFactory(),
            Transport = new InMemoryNetwork().CreateTransport(id),
            KeyValueStores = { "items" },
            ReplicatedLogs = { "records", "events" },
        }));
    }

    public ValueTask DisposeAsync() => host.DisposeAsync();
}
