using Replication.Grpc.Tests.Peers;
using Replication.Hosting;

namespace Replication.Grpc.Tests.Security;

public sealed class ConnectionMessageTests
{
    [Fact]
    public async Task A_certificate_for_another_host_is_reported_with_the_remedy()
    {
        using TestAuthority authority = new();
        ClusterMember[] members = TestCluster.OnLoopback(1, "https");
        await using TestNode node = await new TestNode(1, members, options =>
        {
            options.Certificate = authority.IssueNode(MemoryJudge.Cluster, 1);
            options.Authorities.Add(authority.Certificate);
            options.RequireClientCertificate = false;
        }).StartAsync();
        using ReplicationClient client = new(new()
        {
            Endpoints = { members[0].Address },
            Authorities = { authority.Certificate },
            CallTimeout = TimeSpan.FromMilliseconds(300),
            ConnectTimeout = Wait.Patience,
        });

        await ExplainsAsync(() => client.KeyValueStore("kv").GetStringAsync("a"));
        await ExplainsAsync(() => client.GetMembersAsync("kv"));
        await ExplainsAsync(() => client.GetStatusAsync(members[0].Address));

        // On a busy machine a call may time out before the handshake fails.
        static Task ExplainsAsync(Func<Task> call) => Wait.UntilAsync(async () =>
            (await Record.ExceptionAsync(call))?.Message is { } message
            && message.Contains("isn't for host '127.0.0.1'", StringComparison.Ordinal)
            && message.Contains("ClusterId (--cluster-id)", StringComparison.Ordinal));
    }

    [Fact]
    public async Task The_reason_for_an_unreachable_peer_ends_its_sentence()
    {
        await using TestNode node = await new TestNode(1, TestCluster.OnLoopback(2)).StartAsync();
        Assert.Matches(@"[^.]\. Further failures", await node.Log.LineAsync(2032));
    }
}
