using Replication.Groups;
using Replication.Hosting;
using Replication.Tests.Groups.SharedLogs;

namespace Replication.Tests.Groups;

public sealed class GatheringTests
{
    [Fact]
    public void Behind_a_batch_the_next_begins_when_most_are_there()
    {
        SteppedCluster cluster = new();
        SteppedNode leader = LeaderAfterBatch(cluster, 20);
        long last = LastIndex(leader.Status);

        ProposeEach(leader, 17);
        cluster.RunFor(0.0005);
        Assert.Equal(last, LastIndex(leader.Status));

        ProposeEach(leader, 1);
        cluster.RunFor(0.0001);
        Assert.Equal(last + 18, LastIndex(leader.Status));
    }

    [Fact]
    public void A_call_that_nobody_joins_waits_for_its_time_and_the_next_not_at_all()
    {
        SteppedCluster cluster = new();
        SteppedNode leader = LeaderAfterBatch(cluster, 20);
        long last = LastIndex(leader.Status);

        TestProposal alone = leader.Propose("alone");
        cluster.RunFor(GroupSettings.GatherMax.TotalSeconds + 0.0001);
        Assert.Equal(last + 1, LastIndex(leader.Status));
        Assert.True(cluster.RunUntil(() => alone.IsCommitted));

        leader.Propose("next");
        cluster.RunFor(0.0001);
        Assert.Equal(last + 2, LastIndex(leader.Status));
    }

    [Theory]
    [InlineData(100, 1)]
    [InlineData(10_000, 2)]
    public void A_large_call_waits_longer_for_a_few_others(int bytes, int milliseconds)
    {
        SteppedCluster cluster = new();
        SteppedNode leader = LeaderAfterBatch(cluster, 4);
        long last = LastIndex(leader.Status);

        leader.Propose(new string('x', bytes));
        cluster.RunFor((milliseconds / 1000.0) - 0.0001);
        Assert.Equal(last, LastIndex(leader.Status));

        cluster.RunFor(0.0002);
        Assert.Equal(last + 1, LastIndex(leader.Status));
    }

    [Fact]
    public void On_a_slow_disk_those_under_way_are_waited_for_too()
    {
        SteppedCluster cluster = new();
        SteppedNode leader = LeaderWithSlowDisk(cluster);

        // Two halves take turns.
        TestProposal[] first = ProposeEach(leader, 10);
        cluster.RunFor(0.001);
        TestProposal[] second = ProposeEach(leader, 10);
        Assert.True(cluster.RunUntil(() => first.All(proposal => proposal.IsCommitted)));
        long last = LastIndex(leader.Status);
        ProposeEach(leader, 10);
        Assert.True(cluster.RunUntil(() => second.All(proposal => proposal.IsCommitted)));
        Assert.Equal(last, LastIndex(leader.Status));

        ProposeEach(leader, 8);
        cluster.RunFor(0.0001);
        Assert.Equal(last + 18, LastIndex(leader.Status));
    }

    [Fact]
    public void On_a_slow_disk_the_smaller_part_of_many_does_not_wait_to_be_as_large_as_the_other()
    {
        SteppedCluster cluster = new();
        SteppedNode leader = LeaderWithSlowDisk(cluster);
        TestProposal[] smaller = ProposeEach(leader, 80);
        cluster.RunFor(0.001);
        TestProposal[] larger = ProposeEach(leader, 160);
        Assert.True(cluster.RunUntil(() => smaller.All(proposal => proposal.IsCommitted)));
        long last = LastIndex(leader.Status);

        ProposeEach(leader, 80);

        Assert.True(cluster.RunUntil(() => larger.All(proposal => proposal.IsCommitted)));
        Assert.Equal(last + 80, LastIndex(leader.Status));
    }

    [Fact]
    public void Behind_a_single_call_nobody_waits()
    {
        SteppedCluster cluster = new();
        SteppedNode leader = LeaderAfterBatch(cluster, 1);
        long last = LastIndex(leader.Status);

        leader.Propose("alone");
        cluster.RunFor(0.0001);
        Assert.Equal(last + 1, LastIndex(leader.Status));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Only_a_group_that_has_its_executor_to_itself_gathers(bool isShared)
    {
        SharedLogNode node = new(
            new InMemoryFileSystem(), new Dictionary<string, MachineDisk> { ["one"] = new(), ["other"] = new() },
            segmentBits: 23);
        TestProposal[] batch = [.. Enumerable.Range(0, 20).Select(_ => node.Propose("one", "x"))];
        Assert.True(node.RunUntil(() => batch.All(proposal => proposal.IsCommitted), 1));
        if (isShared)
        {
            node.Commit("other", "x");
        }

        long last = LastIndex(node.Status("one"));
        node.Propose("one", "alone");
        node.Step();
        Assert.Equal(last + (isShared ? 1 : 0), LastIndex(node.Status("one")));
    }

    private static long LastIndex(GroupStatus status) => status.Raft.LastLogId.Index.Value;

    private static SteppedNode LeaderWithSlowDisk(SteppedCluster cluster)
    {
        SteppedNode leader = cluster.ElectLeader();
        leader.FlushTime = TimeSpan.FromMilliseconds(5);
        for (int i = 0; i < 10; i++)
        {
            cluster.Commit(leader, "alone");
        }

        return leader;
    }

    private static SteppedNode LeaderAfterBatch(SteppedCluster cluster, int count)
    {
        SteppedNode leader = cluster.ElectLeader();
        cluster.RunFor(0.2);
        TestProposal[] batch = ProposeEach(leader, count);
        Assert.True(cluster.RunUntil(() => batch.All(proposal => proposal.IsCommitted)));
        return leader;
    }

    private static TestProposal[] ProposeEach(SteppedNode leader, int count) =>
        [.. Enumerable.Range(0, count).Select(number => leader.Propose($"{number}"))];
}
