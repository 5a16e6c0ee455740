using Replication.Groups;
using Replication.Groups.Proposals;
using Replication.Hosting;
using Replication.Raft;
using Replication.Raft.Primitives;

namespace Replication.Tests.Groups;

public sealed class MembershipTests
{
    private static readonly RaftMember One = new(new NodeId(1));
    private static readonly RaftMember Two = new(new NodeId(2));
    private static readonly RaftMember Three = new(new NodeId(3));
    private static readonly RaftMember Four = new(new NodeId(4), Address: "http://four");

    [Fact]
    public void A_lost_node_is_replaced_by_a_new_one_that_counts_from_then_on()
    {
        SteppedCluster cluster = new(joiners: 1);
        SteppedNode leader = cluster.ElectLeader();
        SteppedNode lost = cluster.Nodes.First(node => node != leader);
        SteppedNode other = cluster.Nodes.First(node => node != leader && node != lost);
        cluster.Commit(leader, "a");
        cluster.Kill(lost);
        RaftMember[] stay = [new(leader.Id), new(other.Id)];

        Change(cluster, leader, [.. stay, new(lost.Id), Four with { Role = MemberRole.Learner }]);
        Assert.True(cluster.RunUntil(() => leader.Status.Peers.Any(
            peer => peer.Peer == Four.Id && peer.MatchIndex == leader.Status.Raft.LastLogId.Index)));
        Change(cluster, leader, [.. stay, Four]);
        Assert.True(cluster.RunUntil(() => IsSettled(cluster.Nodes[3], 3)));

        // With another one gone the new node is needed for every majority.
        cluster.Kill(other);
        cluster.Commit(cluster.ElectLeader(), "b");
        Assert.True(cluster.RunUntil(() => cluster.Nodes[3].Machine.Published.SequenceEqual(["a", "b"])));
    }

    [Fact]
    public void Members_outlive_the_loss_of_power_and_the_compaction_of_their_entries()
    {
        SteppedCluster cluster = new(
            joiners: 1,
            settings: boot => new GroupSettings { BootId = boot, CheckpointLogBytes = 4096, TrailingEntries = 1 });
        SteppedNode leader = cluster.ElectLeader();
        Change(cluster, leader, [One, Two, Three, Four with { Role = MemberRole.Learner }]);
        LogIndex changed = leader.Status.Raft.MembershipIndex;
        for (int i = 0; leader.Status.Raft.CompactedIndex <= changed; i++)
        {
            Assert.InRange(i, 0, 2000);
            cluster.Commit(leader, new string('x', 100));
        }

        foreach (SteppedNode node in cluster.Nodes)
        {
            cluster.Kill(node);
        }

        foreach (SteppedNode node in cluster.Nodes)
        {
            node.Start();
            Assert.Equal(Four with { Role = MemberRole.Learner }, node.Status.Raft.Membership.Find(new NodeId(4)));
        }

        cluster.Commit(cluster.ElectLeader(), "after");
        Assert.True(cluster.RunUntil(() => cluster.Nodes[3].Machine.Published[^1] == "after"));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void The_leader_takes_a_forwarded_change_only_from_a_member(bool isMember)
    {
        SteppedCluster cluster = new(joiners: 1);
        SteppedNode leader = cluster.ElectLeader();
        cluster.Commit(leader, "a");
        byte[] request = MembershipRequest.ToPayload(
            [One, Two, Three, Four with { Role = MemberRole.Learner }], leader.Status.Raft.Membership);

        leader.Receive(
            isMember ? cluster.Follower.Id : Four.Id,
            new ForwardedProposal(leader.Group.Id, 1, leader.Status.Raft.CurrentTerm, request));
        cluster.RunFor(1);

        Assert.Equal(isMember ? 4 : 3, leader.Status.Raft.Membership.Members.Count);
    }

    [Fact]
    public void A_follower_passes_the_wish_on_and_the_leader_refuses_one_that_others_overtook()
    {
        SteppedCluster cluster = new();
        cluster.ElectLeader();
        Assert.True(cluster.RunUntil(() => cluster.Follower.Status.Raft.Leader == cluster.Leader.Id));
        Membership before = cluster.Follower.Status.Raft.Membership;

        TestProposal first = cluster.Follower.Propose(before, One, Two, Three with { Priority = 2 });
        Assert.True(cluster.RunUntil(() => first.Result is not null));
        TestProposal late = cluster.Follower.Propose(before, One, Two with { Priority = 3 }, Three);
        Assert.True(cluster.RunUntil(() => late.Result is not null));

        Assert.True(first.IsCommitted);
        Assert.Equal(
            (WriteOutcome.Rejected, RejectReason.MembershipChangeInProgress),
            (late.Result!.Value.Outcome, late.Result!.Value.Reason));
        Assert.Equal(2, cluster.Leader.Status.Raft.Membership.Find(new NodeId(3))!.Value.Priority);
    }

    private static bool IsSettled(SteppedNode node, int members) =>
        node.Status.Raft.Membership is { IsJoint: false } membership && membership.Members.Count == members
        && node.Status.Raft.CommitIndex >= node.Status.Raft.MembershipIndex;

    private static void Change(SteppedCluster cluster, SteppedNode leader, RaftMember[] members)
    {
        TestProposal proposal = leader.Propose(leader.Status.Raft.Membership, members);
        Assert.True(cluster.RunUntil(() => proposal.Result is not null));
        Assert.Equal(
            (WriteOutcome.Committed, RejectReason.None),
            (proposal.Result!.Value.Outcome, proposal.Result!.Value.Reason));
        Assert.True(cluster.RunUntil(() => IsSettled(leader, members.Length)));
    }
}
