using System.Net;
using System.Net.Sockets;
using Grpc.Core;
using Grpc.Health.V1;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using Replication.Grpc.Api;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Calls;
using Replication.Grpc.Remote;
using Replication.Grpc.Serving;
using Replication.Grpc.Tests.Api;
using Replication.Grpc.Tests.Peers;
using Replication.Hosting;

namespace Replication.Grpc.Tests.Calls;

using WriteOutcome = Replication.Grpc.Api.V1.WriteOutcome;

public class ConnectionLimitTests
{
    private static readonly CallLimits Patient = new(Wait.Patience);

    [Theory]
    [InlineData(0, 1024, 8192, 309, 103, "open-file limit of 1024")]
    [InlineData(5000, 1024, 8192, 309, 103, "open-file limit of 1024")]
    [InlineData(0, 200, 8192, 1, 8, "open-file limit of 200")]
    [InlineData(0, 65536, 192, 271, 90, "memory limit of 192 MiB")]
    [InlineData(0, 65536, 768, 1189, 256, "memory limit of 768 MiB")]
    [InlineData(500, 65536, 192, 500, 90, "MaxClientConnections")]
    public void The_budget_follows_the_tightest_limit(
        int configured, int files, long mebibytes, int clients, int spare, string source)
    {
        ConnectionBudget budget = ConnectionBudget.From(configured, files, otherFiles: 200, mebibytes << 20);
        Assert.Equal((clients, spare), (budget.Clients, budget.Spare));
        Assert.Contains(source, budget.Source, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_full_node_rejects_new_clients_but_serves_old_ones_probes_and_peers_and_recovers()
    {
        ClusterMember[] members = TestCluster.OnLoopback(2);
        await using TestNode node = await new TestNode(1, members, o => o.MaxClientConnections = 1).StartAsync();
        node.Transport.Services.Serve(new MemoryHost(1, 1), CancellationToken.None);
        DnsEndPoint address = new("127.0.0.1", members[0].Address.Port);
        using NodeChannel first = new(address, new NodeChannelOptions());
        using NodeChannel second = new(address, new NodeChannelOptions());
        await CallAsync(first);

        CallException error = await Assert.ThrowsAsync<CallException>(() => CallAsync(second));
        Assert.Equal(StatusCode.ResourceExhausted, error.StatusCode);
        Assert.Equal(WriteOutcome.Rejected, ErrorDetails.Find(error)!.Outcome);
        Assert.Contains("raise MaxClientConnections", error.Message, StringComparison.Ordinal);
        await node.Log.LineAsync(2013, "limit of 1 client");
        await second.UnaryAsync(HealthMethods.Check, new HealthCheckRequest(), Patient);

        await using TestNode peer = await new TestNode(2, members, o => o.KeepAliveTimeout = Wait.Patience)
            .StartAsync();
        await peer.ConnectedTo(1);
        List<TcpClient> silent = [];
        while (silent.Count < 260)
        {
            silent.Add(await RawPeer.ConnectAsync(members[0].Address));
        }

        // Sooner than the 30 s after which any silent connection is closed.
        Assert.True(silent[0].Client.Poll(TimeSpan.FromSeconds(20), SelectMode.SelectRead));
        await CallAsync(first);
        peer.Send(1, TestNode.Small(2, 1, 1));
        Assert.Equal(peer.Id, (await node.NextAsync()).From);
        Assert.Empty(peer.Log.Lines(2031));

        first.Dispose();
        await Wait.UntilAsync(async () => await Record.ExceptionAsync(() => CallAsync(second)) is null);
        silent.ForEach(client => client.Dispose());
    }

    [Fact]
    public async Task A_raised_limit_takes_effect_without_a_restart()
    {
        FakeTimeProvider time = new();
        int limit = 1;
        ConnectionLimiter limiter = new(_ => new ConnectionBudget(limit, 1, ""), time, NullLogger.Instance);
        await limiter.RefreshAsync();
        Assert.True(limiter.Add(() => Assert.Fail("A client was closed.")).TryAdmitClient());
        ConnectionLimiter.Slot evicted = limiter.Add(() => { });
        ConnectionLimiter.Slot waiting = limiter.Add(() => { });
        Assert.False(waiting.TryAdmitClient());

        limit = 5;
        time.Advance(TimeSpan.FromSeconds(5));
        await limiter.RefreshAsync();
        Assert.True(waiting.TryAdmitClient());
        Assert.False(evicted.TryAdmitClient());
    }

    private static async Task CallAsync(NodeChannel channel) =>
        await channel.UnaryAsync(MembershipMethods.GetMembers, new GetMembersRequest(), Patient);
}
