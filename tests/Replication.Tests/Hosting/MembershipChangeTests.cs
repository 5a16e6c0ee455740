using Replication.Hosting;
using Replication.Raft;
using Replication.Raft.Primitives;
using static Replication.TestSupport.TestCluster;

namespace Replication.Tests.Hosting;

[Trait("Size", "Large")]
public sealed class MembershipChangeTests
{
    [Fact]
    public async Task A_node_that_is_lost_for_good_is_replaced_while_clients_write()
    {
        await using TestCluster cluster = await TestCluster.StartAsync();
        ReplicaHost leader = await cluster.LeaderAsync();
        await leader.KeyValueStore(Store).TryPutAsync(Bytes("a"), Bytes("1"));
        ReplicaHost lost = await cluster.FollowerAsync();
        await cluster.StopNodeAsync(lost);
        ReplicaHost joiner = await cluster.StartJoinerAsync(4);

        using CancellationTokenSource patience = new(Patience);
        MembershipChange replacement = new() { Voters = [Member(4)], Removed = [lost.NodeId] };
        Task<Membership> change = leader.ChangeMembershipAsync(Store, replacement, patience.Token);
        for (int i = 0; !change.IsCompleted || i < 10; i++)
        {
            Assert.Equal(WriteOutcome.Committed,
                (await leader.KeyValueStore(Store).PutAsync(Bytes("a"), Bytes($"{i}"))).Outcome);
        }

        Membership members = await change;
        Assert.Equal([.. Enumerable.Range(1, 4).Where(id => id != lost.NodeId.Value)],
            members.Members.Select(member => member.Id.Value));
        await leader.ChangeMembershipAsync("audit", replacement, patience.Token);

        // The new node is needed for a majority now, and stays a member across restarts.
        ReplicaHost third = cluster.Hosts.First(host => host != leader && host != joiner);
        await cluster.StopNodeAsync(third);
        await cluster.StopNodeAsync(joiner);
        joiner = await cluster.StartNodeAsync(4);
        ReplicaHost next = await cluster.LeaderAsync();
        await next.KeyValueStore(Store).TryPutAsync(Bytes("b"), Bytes("2"));
        KeyValueReadResult read = await joiner.KeyValueStore(Store).GetAsync(Bytes("b"));
        Assert.Equal("2", Text(read.Value));
    }

    [Fact]
    public async Task A_leader_that_is_removed_hands_over_and_the_group_goes_on_without_it()
    {
        await using TestCluster cluster = await TestCluster.StartAsync();
        ReplicaHost leader = await cluster.LeaderAsync();
        using CancellationTokenSource patience = new(Patience);

        Membership members = await leader.ChangeMembershipAsync(
            Store, new MembershipChange { Removed = [leader.NodeId] }, patience.Token);

        Assert.Equal(2, members.Members.Count);
        ReplicaHost other = cluster.Hosts.First(host => host != leader);

        // A write that is forwarded to the one who leaves has no known outcome.
        await Wait.UntilAsync(() => other.Status(Store).Raft.Leader != leader.NodeId);

        Assert.Equal(WriteOutcome.Committed,
            (await other.KeyValueStore(Store).PutAsync(Bytes("a"), Bytes("1"))).Outcome);
        Assert.NotEqual(RaftRole.Leader, leader.Status(Store).Raft.Role);
    }

    [Fact]
    public async Task A_change_that_leaves_nobody_to_vote_is_the_callers_mistake()
    {
        await using TestCluster cluster = await TestCluster.StartAsync();
        ReplicaHost leader = await cluster.LeaderAsync();

        await Assert.ThrowsAsync<ArgumentException>(() => leader.ChangeMembershipAsync(
            Store, new MembershipChange { Removed = [new NodeId(1), new NodeId(2), new NodeId(3)] }));
        Assert.Equal(3, leader.Status(Store).Raft.Membership.Members.Count);
    }

    [Fact]
    public async Task Of_two_changes_at_once_one_waits_for_the_other()
    {
        await using TestCluster cluster = await TestCluster.StartAsync();
        ReplicaHost leader = await cluster.LeaderAsync();
        using CancellationTokenSource patience = new(Patience);

        await Task.WhenAll(cluster.Hosts.Select(host => host.ChangeMembershipAsync(
            Store, new MembershipChange { Learners = [Member(10 + host.NodeId.Value)] }, patience.Token)));

        Assert.Equal([1, 2, 3, 11, 12, 13],
            leader.Status(Store).Raft.Membership.Members.Select(member => member.Id.Value));
    }

    [Fact]
    public async Task A_change_to_voters_of_which_no_majority_answers_is_not_begun()
    {
        await using TestCluster cluster = await TestCluster.StartAsync();
        ReplicaHost leader = await cluster.LeaderAsync();
        ReplicaHost lost = await cluster.FollowerAsync();
        await cluster.StopNodeAsync(lost);
        ReplicaHost other = cluster.Hosts.First(host => host != leader);
        using CancellationTokenSource patience = new(Patience);
        await Wait.UntilAsync(() => !leader.Status(Store).Peers.Any(peer => peer.Peer == lost.NodeId && peer.IsActive));

        QuorumUnavailableException error = await Assert.ThrowsAsync<QuorumUnavailableException>(
            () => other.ChangeMembershipAsync(
                Store, new MembershipChange { Removed = [other.NodeId] }, patience.Token));

        Assert.Equal(RejectReason.MajorityNotActive, error.Reason);
        Assert.Equal(WriteOutcome.Committed,
            (await other.KeyValueStore(Store).PutAsync(Bytes("a"), Bytes("1"))).Outcome);
    }

    [Fact]
    public async Task A_node_that_no_group_has_taken_in_changes_nobody()
    {
        await using TestCluster cluster = await TestCluster.StartAsync();
        ReplicaHost leader = await cluster.LeaderAsync();
        ReplicaHost joiner = await cluster.StartJoinerAsync(4);

        QuorumUnavailableException error = await Assert.ThrowsAsync<QuorumUnavailableException>(
            () => joiner.ChangeMembershipAsync(Store, new MembershipChange { Voters = [Member(4)] }));

        Assert.Equal(RejectReason.NotLeader, error.Reason);
        Assert.Equal(3, leader.Status(Store).Raft.Membership.Members.Count);
    }

    [Fact]
    public async Task A_node_that_lags_does_not_call_done_what_never_happened()
    {
        await using TestCluster cluster = await TestCluster.StartAsync();
        ReplicaHost leader = await cluster.LeaderAsync();
        ReplicaHost lagging = await cluster.FollowerAsync();
        using CancellationTokenSource patience = new(Patience);
        cluster.Network.Isolate(lagging.NodeId);
        await leader.ChangeMembershipAsync(Store, new MembershipChange { Learners = [Member(4)] }, patience.Token);
        Assert.Equal(3, lagging.Status(Store).Raft.Membership.Members.Count);

        Task<Membership> removal = lagging.ChangeMembershipAsync(
            Store, new MembershipChange { Removed = [new NodeId(4)] }, patience.Token);
        cluster.Network.Heal();

        Assert.Equal(3, (await removal).Members.Count);
        Assert.Equal(3, leader.Status(Store).Raft.Membership.Members.Count);
    }
}
