using System.Net;
using Replication.Faster;
using Replication.Grpc;
using Replication.Hosting;
using Replication.Raft.Primitives;

namespace Replication.Embedded;

/// <summary>Starts a new node in this process, on disk and loopback, with the library's default options.</summary>
internal static class EmbeddedHost
{
    private static readonly Guid ClusterId = new("5d0c3f0e-8a47-4c1b-9a55-0b6f2e7d4c19");

    /// <param name="ports">The ports of all members.</param>
    /// <param name="index">Which of them is this node's.</param>
    public static async Task<ReplicaHost> StartAsync(
        string folder, IReadOnlyList<int> ports, int index, Action<ReplicaHostDefinition> configure)
    {
        ClusterMember[] members =
            [.. ports.Select((port, at) => new ClusterMember(new NodeId(at + 1), new Uri($"http://127.0.0.1:{port}")))];
        NodeId self = members[index].NodeId;
        PhysicalFileSystem files = new(Directory.CreateDirectory(Path.Combine(folder, "data")).FullName);
        DataDirectory.Initialize(files, ClusterId, self, members, Guid.NewGuid());
        DataDirectory directory = DataDirectory.Open(files, ClusterId, self);
        ReplicaHostDefinition definition = new()
        {
            Options = new ReplicaHostOptions { ClusterId = ClusterId, NodeId = self },
            Directory = directory,
            Records = new FasterRecordLogFactory(),
            Transport = new GrpcTransport(
                new GrpcTransportOptions { Listen = new(IPAddress.Loopback, ports[index]) }, directory),
        };
        configure(definition);
        return await ReplicaHost.StartAsync(definition);
    }
}
