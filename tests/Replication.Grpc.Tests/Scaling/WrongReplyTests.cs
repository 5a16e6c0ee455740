using System.Net;
using System.Net.Sockets;
using Replication.Grpc.Tests.Linking;
using Replication.Grpc.Tests.Security;
using Replication.Hosting;
using static Replication.Grpc.Tests.Scaling.Growth;

namespace Replication.Grpc.Tests.Scaling;

/// <summary>An address at which something other than the new node replies. Silence would give another error.</summary>
[Trait("Size", "Large")]
public sealed class WrongReplyTests : IAsyncLifetime
{
    private readonly ClusterMember[] _members = TestCluster.OnLoopback(1);

    public WrongReplyTests() => Cluster = new(_members);

    private TestCluster Cluster { get; }

    public async ValueTask InitializeAsync()
    {
        await Cluster.StartNodesAsync(1);
        await Wait.UntilAsync(() => Cluster[1].Placement.View.Placement.HasRecord);
    }

    public ValueTask DisposeAsync() => Cluster.DisposeAsync();

    [Fact]
    public async Task A_web_server_is_refused()
    {
        using TcpListener server = new(IPAddress.Loopback, 0);
        using CancellationTokenSource stop = new();
        server.Start();
        Task serving = ServeAsync(server, stop.Token);

        await AssertRefusedAsync(new($"http://{server.LocalEndpoint}"), "is not a node", "is not a node");

        await stop.CancelAsync();
        await Task.WhenAny(serving);
    }

    [Fact]
    public async Task A_node_of_anotherCluster_is_refused()
    {
        ClusterMember[] strangers = TestCluster.OnLoopback(1);
        await using TestCluster other = new(strangers) { Id = Guid.NewGuid() };
        await other.StartNodesAsync(1);

        await AssertRefusedAsync(strangers[0].Address, "belongs to cluster", "is of cluster");
    }

    [Fact]
    public Task A_member_is_refused() => AssertRefusedAsync(_members[0].Address, "is not empty", "which is this node");

    [Fact]
    public async Task TLS_and_plain_text_refuse_each_other()
    {
        using TestAuthority authority = new();
        await using Site secured = await new Site(authority).StartAsync();
        Uri plain = new($"http://{secured.Relays[0].Address.Authority}");

        await AssertRefusedAsync(plain, "It uses TLS", "It uses TLS");
        await RefusedAsync(
            ClusterError.Refused, "It does not use TLS",
            () => secured.Client.Cluster.AddNodeAsync(new Uri($"https://{_members[0].Address.Authority}")));
        using ReplicationClient client = new(new() { Endpoints = { plain }, CallTimeout = Wait.Patience });
        ReplicationException error = await Assert.ThrowsAsync<ReplicationException>(() => client.BootstrapAsync());
        Assert.Contains("It uses TLS", error.Message, StringComparison.Ordinal);
    }

    private static async Task ServeAsync(TcpListener server, CancellationToken stop)
    {
        List<Socket> accepted = [];
        try
        {
            while (true)
            {
                accepted.Add(await server.AcceptSocketAsync(stop));
                await accepted[^1].SendAsync("HTTP/1.1 400 Bad Request\r\n\r\n"u8.ToArray(), stop);
            }
        }
        finally
        {
            accepted.ForEach(socket => socket.Dispose());
        }
    }

    private async Task AssertRefusedAsync(Uri address, string asEmptyNode, string withId)
    {
        Hosting.ClusterAdmin admin = Cluster[1].Cluster;
        await RefusedAsync(ClusterError.Refused, asEmptyNode, () => admin.AddNodeAsync(address));
        await RefusedAsync(ClusterError.Refused, asEmptyNode, () => admin.ReplaceNodeAsync(new(1), address));
        await RefusedAsync(ClusterError.Refused, withId, () => admin.AddNodeAsync(new ClusterMember(new(7), address)));
        Assert.Single(await admin.ListNodesAsync());
    }
}
