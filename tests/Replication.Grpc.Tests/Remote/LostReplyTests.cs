using System.Net;
using System.Net.Sockets;
using System.Text;
using Replication.Geo;
using Replication.Grpc.Tests.Scaling;
using Replication.Grpc.Wire;
using Replication.Hosting;

namespace Replication.Grpc.Tests.Remote;

/// <summary>A change takes effect, its reply is lost, and the client repeats it. The result must not deny the change.
/// </summary>
[Trait("Size", "Large")]
public sealed class LostReplyTests : IAsyncLifetime
{
    private const string Store = "kv";

    private readonly ClusterMember[] _members = TestCluster.OnLoopback(2);
    private readonly TcpListener _relay = new(IPAddress.Loopback, 0);
    private readonly CancellationTokenSource _stop = new();
    private readonly TestCluster _cluster;
    private readonly ReplicationClient _client;
    private readonly Task _relaying;
    private Trap? _trap;

    public LostReplyTests()
    {
        _relay.Start();
        Uri address = new($"http://{_relay.LocalEndpoint}");
        _cluster = new(_members)
        {
            Founders = 1,
            ConfigureTransport = (_, options) =>
                Array.ForEach(_members, m => options.AdvertisedAddresses[m.NodeId] = address),
        };
        _client = new(new() { Endpoints = { address }, CallTimeout = Patience });
        _relaying = AcceptAsync();
    }

    private ReplicaHost Host => _cluster[1];

    public async ValueTask InitializeAsync()
    {
        await _cluster.StartNodesAsync(1);
        await UntilAsync(() => Host.Placement.View.Placement.HasRecord);
    }

    public async ValueTask DisposeAsync()
    {
        _client.Dispose();
        await _stop.CancelAsync();
        await Task.WhenAny(_relaying);
        await _cluster.DisposeAsync();
        _relay.Dispose();
        _stop.Dispose();
    }

    [Fact]
    public async Task A_deleted_store_is_reported_as_deleted()
    {
        await Growth.RepeatAsync(() => _client.CreateStoreAsync("old"));
        _trap = new("Catalog/DeleteStore", () => UntilAsync(() => !Host.Groups.Contains("old")));

        Assert.True(await _client.DeleteStoreAsync("old"));

        Assert.Null(_trap);
        Assert.False(await _client.DeleteStoreAsync("old"));
    }

    [Fact]
    public async Task A_removed_node_is_reported_as_removed()
    {
        await _cluster.StartNodesAsync(2);
        await Growth.RepeatAsync(() => Host.Cluster.AddNodeAsync(_members[1]));
        _trap = new(
            "ClusterNodes/RemoveNode", () => UntilAsync(async () => (await Host.Cluster.ListNodesAsync()).Count == 1));

        Assert.True(await _client.Cluster.RemoveNodeAsync(new(2)));

        Assert.Null(_trap);
        Assert.False(await _client.Cluster.RemoveNodeAsync(new(2)));
    }

    [Fact]
    public async Task A_deleted_link_is_reported_as_deleted()
    {
        ClusterMember[] others = TestCluster.OnLoopback(1);
        await using TestCluster primary = new(others) { Id = Guid.NewGuid() };
        await primary.StartNodesAsync(1);
        GroupLinks links = _client.Links(Store);
        await Linking.Site.RetryAsync(() => links.CreateAsync(new("dr", new([others[0].Address]))));
        _trap = new(
            "GeoLinks/Exchange", () => UntilAsync(async () => (await Host.Links(Store).GetStatusAsync()).Links is []));

        string? warning = await links.DeleteWithWarningAsync("dr");

        Assert.Contains("A reply was lost", warning, StringComparison.Ordinal);
        await Assert.ThrowsAsync<LinkException>(() => links.DeleteAsync("dr"));
    }

    [Fact]
    public async Task A_refusal_of_the_second_attempt_admits_the_first()
    {
        await Growth.RepeatAsync(() => _client.CreateStoreAsync("s"));
        _trap = new("Catalog/UpdateStore", async () =>
        {
            await UntilAsync(async () => (await Host.Cluster.GetPlacementAsync()).Groups.Count == 1);
            await Growth.RepeatAsync(() => Host.DeleteStoreAsync("s"));
        });

        CatalogException first = await Assert.ThrowsAsync<CatalogException>(() => _client.UpdateStoreAsync("s", 1));
        CatalogException second = await Assert.ThrowsAsync<CatalogException>(() => _client.UpdateStoreAsync("s", 1));

        Assert.Equal(
            $"{second.Message} An attempt was not confirmed, so the change may have taken effect.", first.Message);
    }

    private async Task AcceptAsync()
    {
        while (true)
        {
            _ = RelayAsync(await _relay.AcceptSocketAsync(_stop.Token));
        }
    }

    // From the trapped request on, the connection delivers no reply. It closes once the request has had its effect.
    private async Task RelayAsync(Socket accepted)
    {
        using Socket client = accepted;
        using Socket server = await SocketConnector.ConnectAsync("127.0.0.1", _members[0].Address.Port, _stop.Token);
        TaskCompletionSource<Task> effect = new();
        await Task.WhenAny(CopyAsync(client, server), CopyAsync(server, client), effect.Task.Unwrap());

        async Task CopyAsync(Socket from, Socket to)
        {
            byte[] buffer = new byte[64 << 10];
            while (await from.ReceiveAsync(buffer, _stop.Token) is var count and > 0)
            {
                if (from == client && _trap is { } trap
                    && Encoding.Latin1.GetString(buffer, 0, count).Contains(trap.Route, StringComparison.Ordinal))
                {
                    _trap = null;
                    effect.SetResult(Task.Run(trap.Effect));
                }

                if (from == client || !effect.Task.IsCompleted)
                {
                    await to.SendAsync(buffer.AsMemory(0, count), _stop.Token);
                }
            }
        }
    }

    private sealed record Trap(string Route, Func<Task> Effect);
}
