using Replication.Groups.Shell;
using Replication.Raft;
using Replication.Raft.Primitives;

namespace Replication.Tests.Groups;

/// <summary>Writes that are answered when they are in more places than the majority.</summary>
public sealed class AcknowledgementTests
{
    private static readonly CopyRule South = new(regions: ["south"]);

    [Fact]
    public void A_write_is_answered_when_it_is_where_its_caller_asked_for()
    {
        (SteppedCluster cluster, SteppedNode leader) = NewCluster();
        cluster.Isolate(cluster.Nodes[2]);
        TestProposal everywhere = Propose(leader, South);
        TestProposal usual = cluster.Commit(leader, "usual");

        Assert.Equal(2, usual.Result!.Value.DataCopies);
        Assert.Null(everywhere.Result);
        Assert.Equal(["south", "usual"], leader.Machine.Published);
        cluster.Heal();

        Assert.True(cluster.RunUntil(() => everywhere.Result is not null));
        Assert.Equal((true, 3), (everywhere.IsCommitted, everywhere.Result!.Value.DataCopies));
    }

    [Fact]
    public void A_follower_passes_the_rule_on()
    {
        (SteppedCluster cluster, SteppedNode leader) = NewCluster();
        SteppedNode follower = cluster.Nodes.First(node => node != leader && node != cluster.Nodes[2]);
        cluster.Isolate(cluster.Nodes[2]);
        TestProposal forwarded = Propose(follower, South);
        Assert.False(cluster.RunUntil(() => forwarded.Result is not null, seconds: 2));
        cluster.Heal();

        Assert.True(cluster.RunUntil(() => forwarded.Result is not null));
        Assert.Equal((true, 3), (forwarded.IsCommitted, forwarded.Result!.Value.DataCopies));
    }

    [Fact]
    public void Nobody_can_say_when_the_time_is_over_or_the_lead_is_lost()
    {
        (SteppedCluster cluster, SteppedNode leader) = NewCluster();
        cluster.Isolate(cluster.Nodes[2]);
        TestProposal late = Propose(leader, South);
        Assert.False(cluster.RunUntil(() => late.Result is not null, seconds: 9));
        Assert.True(cluster.RunUntil(() => late.Result is not null, seconds: 2));
        Assert.Equal(WriteOutcome.Indeterminate, late.Result!.Value.Outcome);
        Assert.Equal(["south"], leader.Machine.Published);

        TestProposal orphan = Propose(leader, South);
        Assert.True(cluster.RunUntil(() => leader.Machine.Published.Count == 2));
        leader.Post(new TransferCommand(leader.Group, NodeId.None));
        Assert.True(cluster.RunUntil(() => orphan.Result is not null, seconds: 2));
        Assert.Equal(WriteOutcome.Indeterminate, orphan.Result!.Value.Outcome);
        Assert.NotEqual(LogId.Zero, orphan.Result!.Value.Id);
    }

    [Fact]
    public void What_the_members_can_never_fulfil_enters_no_log()
    {
        (SteppedCluster cluster, SteppedNode leader) = NewCluster();
        TestProposal nowhere = Propose(leader, new CopyRule(regions: ["west"]));

        Assert.True(cluster.RunUntil(() => nowhere.Result is not null));
        Assert.Equal(
            (WriteOutcome.Rejected, RejectReason.CopyRuleUnmet),
            (nowhere.Result!.Value.Outcome, nowhere.Result!.Value.Reason));
    }

    private static TestProposal Propose(SteppedNode node, CopyRule? rule)
    {
        TestProposal proposal = new()
        {
            Group = node.Group, Payload = "south"u8.ToArray(), Acknowledgement = rule,
        };
        node.Post(proposal);
        return proposal;
    }

    // Node 3 is in the south, and never leads here.
    private static (SteppedCluster Cluster, SteppedNode Leader) NewCluster()
    {
        SteppedCluster cluster = new(founders: id => new RaftMember(
            new NodeId(id), Priority: id == 3 ? 0 : 1, Region: id == 3 ? "south" : "north"));
        SteppedNode leader = cluster.ElectLeader();
        Assert.NotEqual(3, leader.Id.Value);
        Assert.True(cluster.RunUntil(() => cluster.Nodes.All(node => node.Status.Raft.Leader == leader.Id)));
        return (cluster, leader);
    }
}
