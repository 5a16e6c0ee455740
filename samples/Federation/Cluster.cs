using System.Net;
using System.Net.NetworkInformation;
using Replication.Faster;
using Replication.Grpc;
using Replication.Hosting;
using Replication.Raft.Primitives;

namespace FederationSample;

/// <summary>A cluster of one node in this process. It serves the store "orders" on a loopback port.</summary>
internal sealed record Cluster(ReplicaHost Host, Uri Address) : IAsyncDisposable
{
    public static async Task<Cluster> StartAsync(string path)
    {
        IPEndPoint listen = new(IPAddress.Loopback, FindFreePort());
        Uri address = new($"http://{listen}");
        Guid cluster = Guid.NewGuid();
        NodeId node = new(1);
        PhysicalFileSystem files = new(path);
        DataDirectory.Initialize(files, cluster, node, [new(node, address)], directoryId: Guid.NewGuid());
        DataDirectory directory = DataDirectory.Open(files, cluster, node);
        GrpcTransport transport = new(new GrpcTransportOptions { Listen = listen }, directory);
        ReplicaHost host = await ReplicaHost.StartAsync(new ReplicaHostDefinition
        {
            Options = new() { ClusterId = cluster, NodeId = node, WriteTimeout = TimeSpan.FromSeconds(30) },
            Directory = directory,
            Records = new FasterRecordLogFactory(),
            Transport = transport,
            KeyValueStores = { "orders" },
        });
        transport.Serve(host);
        return new(host, address);
    }

    public ValueTask DisposeAsync() => Host.DisposeAsync();

    // Below the ephemeral range, so that no outgoing connection takes the port first.
    private static int FindFreePort() => Enumerable.Range(10_000, 5_000)
        .Except(IPGlobalProperties.GetIPGlobalProperties().GetActiveTcpListeners().Select(used => used.Port))
        .Shuffle().First();
}
