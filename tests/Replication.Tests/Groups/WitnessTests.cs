using Replication.Groups;
using Replication.Raft;
using Replication.Raft.Primitives;

namespace Replication.Tests.Groups;

/// <summary>Groups of two nodes with data and a witness.</summary>
public sealed class WitnessTests
{
    private const int Witness = 3;

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    [InlineData(2)]
    public void A_group_of_two_and_a_witness_outlives_the_loss_of_any_one(int lost)
    {
        SteppedCluster cluster = NewCluster();
        SteppedNode leader = cluster.ElectLeader();
        cluster.Commit(leader, "before");
        SteppedNode[] ranked = [leader, cluster.Nodes.First(node => node != leader), cluster.Nodes[Witness - 1]];

        // Entries are under way at that moment.
        leader.Propose("lost or not");
        cluster.Kill(ranked[lost]);
        Assert.True(cluster.RunUntil(() => cluster.Leader is not null));
        SteppedNode next = cluster.Leader;
        cluster.Commit(next, "after");

        Assert.Equal(["before", "after"], next.Machine.Published.Where(text => text != "lost or not"));
        ranked[lost].Start();
        SteppedNode[] holders = [.. cluster.Nodes.Take(Witness - 1)];
        Assert.True(cluster.RunUntil(() => holders.All(node => node.Machine.Published.Contains("after"))));
        Assert.Empty(cluster.Nodes[Witness - 1].Machine.Published);
        Assert.Null(cluster.Nodes[Witness - 1].Fault);
    }

    [Fact]
    public void A_witness_writes_no_command_and_keeps_no_log_for_others()
    {
        SteppedCluster cluster = NewCluster(new GroupSettings { TrailingEntries = 8 });
        SteppedNode leader = cluster.ElectLeader();
        SteppedNode witness = cluster.Nodes[Witness - 1];
        SteppedNode other = cluster.Nodes.First(node => node != leader && node != witness);
        cluster.Kill(other);
        for (int i = 0; i < 100; i++)
        {
            cluster.Commit(leader, new string('x', 1000));
        }

        Assert.InRange(witness.Status.LogBytes, 0, 1000);
        Assert.InRange(witness.Status.Raft.CompactedIndex.Value, 80, 100);
        Assert.Equal(0, leader.Status.Raft.CompactedIndex.Value);
    }

    [Fact]
    public void A_witness_that_lacks_what_is_compacted_goes_on_without_a_snapshot_and_after_a_loss_of_power()
    {
        SteppedCluster cluster = NewCluster(new GroupSettings
        {
            CheckpointLogBytes = 2048, LogBytesMax = 8192, TrailingEntries = 1,
        });
        SteppedNode leader = cluster.ElectLeader();
        SteppedNode witness = cluster.Nodes[Witness - 1];
        cluster.Kill(witness);
        for (int i = 0; leader.Status.Raft.CompactedIndex.Value < 20; i++)
        {
            Assert.InRange(i, 0, 2000);
            cluster.Commit(leader, new string('x', 100));
        }

        witness.Start();
        Assert.True(cluster.RunUntil(() => witness.Status.AppliedId == leader.Status.AppliedId));
        Assert.DoesNotContain(cluster.Lines, line => line.Contains("SnapshotOffer", StringComparison.Ordinal));
        cluster.Kill(witness);
        witness.Start();
        Assert.InRange(witness.Status.Raft.CompactedIndex.Value, 20, long.MaxValue);

        // It is needed now.
        cluster.Kill(cluster.Nodes.First(node => node != leader && node != witness));
        cluster.Commit(cluster.ElectLeader(), "after");
        Assert.Null(witness.Fault);
    }

    [Fact]
    public void A_node_stops_before_it_counts_as_what_it_is_not()
    {
        SteppedCluster cluster = new(joiners: 2);
        cluster.Witnesses.Add(4);
        cluster.Kill(cluster.Nodes[3]);
        cluster.Nodes[3].Start();
        SteppedNode leader = cluster.ElectLeader();
        Propose(new RaftMember(new NodeId(4), Role: MemberRole.Learner));
        Assert.True(cluster.RunUntil(() => cluster.Nodes[3].Fault is not null));
        DataDirectoryException error = Assert.IsType<DataDirectoryException>(cluster.Nodes[3].Fault);
        Assert.Contains("initialized as a witness, but is a Learner", error.Message, StringComparison.Ordinal);

        Propose(new RaftMember(new NodeId(5), Role: MemberRole.Witness));
        Assert.True(cluster.RunUntil(() => cluster.Nodes[4].Fault is not null));
        Assert.Contains("holds data, but is a Witness", cluster.Nodes[4].Fault!.Message, StringComparison.Ordinal);
        cluster.Commit(cluster.ElectLeader(), "the others go on");

        void Propose(RaftMember added)
        {
            Assert.True(cluster.RunUntil(() =>
                leader.Status.Raft is { Membership.IsJoint: false } raft && raft.CommitIndex >= raft.MembershipIndex));
            Membership present = leader.Status.Raft.Membership;
            leader.Propose(present, [.. present.Members, added]);
        }
    }

    private static SteppedCluster NewCluster(GroupSettings? settings = null) => new(
        settings: boot => settings ?? new GroupSettings { BootId = boot },
        founders: id => new RaftMember(
            new NodeId(id), Role: id == Witness ? MemberRole.Witness : MemberRole.Voter));
}
