using Replication.Hosting;
using Replication.Raft.Primitives;
using Replication.Storage.Files;
using Replication.Storage.Identity;
using Replication.Storage.Records;
using Replication.Transport.InMemory;

namespace Replication.Access.Tests;

/// <summary>Nodes in this process, on a real disk, with the stores "kv" and "twin" and the log "audit".</summary>
internal sealed class TestCluster(int size = 1) : IAsyncDisposable
{
    public static readonly TimeSpan Patience = TimeSpan.FromMinutes(1);

    private readonly DirectoryInfo _root = Directory.CreateTempSubdirectory("replication-access");
    private readonly InMemoryNetwork _network = new();
    private readonly Guid _id = Guid.NewGuid();
    private readonly List<ReplicaHost> _hosts = [];

    public async Task<ReplicaHost> StartNodeAsync()
    {
        NodeId node = new(_hosts.Count + 1);
        PhysicalFileSystem disk = new(_root.CreateSubdirectory($"node{node}").FullName);
        ClusterMember[] members =
            [.. Enumerable.Range(1, size).Select(id => new ClusterMember(new(id), new($"http://127.0.0.1:{id}")))];
        DataDirectory.Initialize(disk, _id, node, members, Guid.NewGuid());
        ReplicaHost host = await ReplicaHost.StartAsync(new()
        {
            Options = new() { ClusterId = _id, NodeId = node },
            Directory = DataDirectory.Open(disk, _id, node),
            Records = new SegmentRecordLogFactory(),
            Transport = _network.CreateTransport(node),
            KeyValueStores = { "kv", "twin" },
            ReplicatedLogs = { "audit" },
        });
        _hosts.Add(host);
        using CancellationTokenSource limit = new(Patience);
        while (size == 1 && !await HasRevisionsAsync(host))
        {
            await Task.Delay(10, limit.Token);
        }

        return host;
    }

    public async ValueTask DisposeAsync()
    {
        await Task.WhenAll(_hosts.Select(host => host.DisposeAsync().AsTask()));
        _root.Delete(recursive: true);
    }

    private static async Task<bool> HasRevisionsAsync(ReplicaHost host) =>
        (await host.KeyValueStore("kv").GetAsync(new byte[1], Kv.ReadConsistency.Eventual)).Revision > 0
        && (await host.KeyValueStore("twin").GetAsync(new byte[1], Kv.ReadConsistency.Eventual)).Revision > 0;
}
