using Replication.Groups;

namespace Replication.Tests.Groups;

/// <summary>Entries that are committed together, and in which turns their callers are answered.</summary>
public sealed class AnswerFirstTests
{
    private const int Large = GroupSettings.AnswerFirstBytesMin;
    private const int Few = GroupSettings.AnswerFirstEntriesMax;

    [Theory]
    [InlineData(3, Large, new[] { 1, 2, 3 })]
    [InlineData(3, Large - 1, new[] { 3 })]
    [InlineData(Few + 1, Large, new[] { Few + 1 })]
    public void Of_a_few_large_entries_each_is_answered_before_the_next_is_applied(int count, int bytes, int[] expected)
    {
        SteppedCluster cluster = new(appendBytesMax: 1 << 20);
        SteppedNode leader = cluster.ElectLeader();
        cluster.RunFor(0.2);
        TestProposal[] proposals = [.. Enumerable.Range(0, count).Select(_ => leader.Propose(new string('x', bytes)))];

        List<int> answered = [];
        while (answered.LastOrDefault() < count)
        {
            Assert.True(cluster.RunUntil(() => proposals.Count(p => p.IsCommitted) > answered.LastOrDefault()));
            answered.Add(proposals.Count(p => p.IsCommitted));
            Assert.Equal(answered[^1], leader.Machine.Published.Count);
            Assert.Equal(answered[^1] < count, leader.Executor.HasPaused);
        }

        Assert.Equal(expected, answered);
    }

    [Fact]
    public void A_follower_has_nobody_to_answer_and_applies_all()
    {
        SteppedCluster cluster = new();
        SteppedNode leader = cluster.ElectLeader();
        cluster.RunFor(0.2);
        leader.Propose(new string('x', Large));
        leader.Propose(new string('y', Large));

        Assert.True(cluster.RunUntil(() => cluster.Follower.Machine.Commands.Count > 0));
        Assert.Equal(2, cluster.Follower.Machine.Commands.Count);
    }
}
