using Replication.Groups;
using Replication.Transport;

namespace Replication.Tests.Groups;

/// <summary>What a turn does before the log's writer gets its batch, and whether it then gives way to it.</summary>
public sealed class WriterFirstTests
{
    private const int Large = GroupSettings.LargeBatchBytesMin;

    [Theory]
    [InlineData(false, 1)]
    [InlineData(false, Large)]
    [InlineData(true, GroupSettings.SmallBatchBytesMax + 1)]
    public void Entries_are_sent_before_they_go_to_the_own_log(bool polls, int bytes) =>
        Assert.Equal([(false, 0), (false, 0)], Sends(polls, bytes));

    [Theory]
    [InlineData(1)]
    [InlineData(GroupSettings.SmallBatchBytesMax)]
    public void A_writer_that_polls_gets_a_small_batch_first_and_the_processor_between_the_followers(int bytes) =>
        Assert.Equal([(true, 0), (true, 1)], Sends(polls: true, bytes));

    [Theory]
    [InlineData(Large, true)]
    [InlineData(Large - 1, false)]
    [InlineData(1, false)]
    public void A_large_batch_of_callers_who_came_back_goes_to_the_own_log_first(int bytes, bool first) =>
        Assert.Equal([(first, 0), (first, first ? 1 : 0)], Sends(polls: false, bytes, callersAreBack: true));

    [Fact]
    public void Heartbeats_dont_wait_for_a_writer_that_polls()
    {
        SteppedCluster cluster = new();
        SteppedNode leader = cluster.ElectLeader();
        cluster.RunFor(0.2);
        leader.Writer.IsPolling = true;

        cluster.RunFor(1);

        Assert.Equal(0, leader.Writer.Offers);
    }

    [Theory]
    [InlineData(Large - 1, false, true)]
    [InlineData(Large, false, false)]
    [InlineData(Large, true, true)]
    public void A_leader_with_nothing_to_apply_gives_way_only_behind_a_small_batch_or_callers_who_came_back(
        int bytes, bool callersAreBack, bool goesFirst)
    {
        SteppedCluster cluster = new();
        SteppedNode leader = cluster.ElectLeader();
        cluster.RunFor(0.2);
        leader.Executor.CallersAreBack = callersAreBack;

        leader.Propose(new string('x', bytes));

        Assert.True(cluster.RunUntil(() => leader.HandedOver is not null));
        Assert.Equal(goesFirst, leader.HandedOver!.GoesFirst);
    }

    [Theory]
    [InlineData(4, false)]
    [InlineData(0, true)]
    public void A_thrifty_leader_gives_no_way_before_it_has_sent(int delay, bool goesFirst)
    {
        SteppedCluster cluster = new(thriftyMilliseconds: delay);
        SteppedNode leader = cluster.ElectLeader();
        cluster.RunFor(0.2);
        leader.Writer.IsPolling = true;

        leader.Propose("x");

        Assert.True(cluster.RunUntil(() => leader.HandedOver is not null));
        Assert.Equal(goesFirst, leader.HandedOver!.GoesFirst);
    }

    [Fact]
    public void A_follower_gives_way_before_it_applies_what_came_before()
    {
        SteppedCluster cluster = new();
        SteppedNode leader = cluster.ElectLeader();
        cluster.RunFor(0.2);
        cluster.Commit(leader, "before");
        SteppedNode follower = cluster.Follower;

        leader.Propose(new string('x', Large));

        Assert.True(cluster.RunUntil(() => follower.HandedOver is { Wal.PayloadBytes: >= Large }));
        Assert.True(follower.HandedOver!.GoesFirst);
    }

    // For each message with the entry: whether the leader's writer had it by then, and the offers so far.
    private static List<(bool IsHandedOver, int Offers)> Sends(bool polls, int bytes, bool callersAreBack = false)
    {
        SteppedCluster cluster = new();
        SteppedNode leader = cluster.ElectLeader();
        cluster.RunFor(0.2);
        leader.Writer.IsPolling = polls;
        leader.Executor.CallersAreBack = callersAreBack;
        List<(bool, int)> sends = [];
        cluster.Loses = (_, _, message) =>
        {
            if (message is RaftPeerMessage { EntrySpan.IsEmpty: false })
            {
                sends.Add((leader.HandedOver is not null, leader.Writer.Offers));
            }

            return false;
        };

        cluster.Commit(leader, new string('x', bytes));
        return sends;
    }
}
