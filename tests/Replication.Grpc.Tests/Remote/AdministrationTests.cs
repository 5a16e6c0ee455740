using Replication.Grpc.Tests.Api;
using Replication.Hosting;
using Replication.Raft;
using Replication.Raft.Primitives;

namespace Replication.Grpc.Tests.Remote;

public sealed class AdministrationTests
{
    private readonly ClusterMember[] _members = TestCluster.OnLoopback(2);

    [Fact]
    public async Task Leadership_moves_to_each_voter_in_turn()
    {
        await using TestCluster cluster = new(_members);
        await cluster.StartNodesAsync(1, 2);
        using ReplicationClient client = Client();
        foreach (int node in (int[])[1, 2, 1])
        {
            // On a busy machine a transfer may time out.
            await Wait.UntilAsync(async () =>
                await Record.ExceptionAsync(() => client.TransferLeadershipAsync("kv", new(node)))
                    is null
                && cluster[node].Status("kv").Raft.Role == RaftRole.Leader);
        }
    }

    [Fact]
    public async Task A_transfer_is_redirected_to_the_leader_and_not_repeated_when_it_fails()
    {
        await using ServedNode follower = await new ServedNode(1, _members, leader: 2).StartAsync();
        await using ServedNode leader = await new ServedNode(2, _members, leader: 2).StartAsync();
        leader.Host.Membership = new([.. _members.Select(m => new RaftMember(m.NodeId, 1, MemberRole.Voter, "", ""))]);
        using ReplicationClient client = Client();

        await client.TransferLeadershipAsync(MemoryHost.Group, new(2));
        await Assert.ThrowsAsync<ArgumentException>(() => client.TransferLeadershipAsync(MemoryHost.Group, new(9)));
        ReplicationException error = await Assert.ThrowsAnyAsync<ReplicationException>(
            () => client.TransferLeadershipAsync(MemoryHost.Group, new(1)));

        Assert.Contains("Node 1 did not take over", error.Message, StringComparison.Ordinal);
        Assert.Equal((0, 1), (follower.Host.Transfers, leader.Host.Transfers));
    }

    [Fact]
    public async Task A_status_comes_from_the_named_node_only()
    {
        await using ServedNode node = await new ServedNode(2, _members).StartAsync();
        using ReplicationClient client = Client();

        RemoteNodeStatus status = await client.GetStatusAsync(_members[1].Address);

        Assert.Equal((2, null, _members[0].Address), (status.Node.Value, status.Fault, status.Members[new(1)]));
        RemoteGroupStatus group = Assert.Single(status.Groups);
        Assert.Equal((RaftRole.Follower, 1, 100L), (group.Role, group.Leader.Value, group.AppliedIndex));
        await Assert.ThrowsAsync<ReplicationException>(() => client.GetStatusAsync(_members[0].Address));
    }

    private ReplicationClient Client() => new(new()
    {
        Endpoints = { _members[0].Address, _members[1].Address },
        CallTimeout = Wait.Patience,
        ConnectTimeout = Wait.Patience,
    });
}
