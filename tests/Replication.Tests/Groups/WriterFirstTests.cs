using Replication.Groups;
using Replication.Transport;

namespace Replication.Tests.Groups;

/// <summary>What a turn does before the log's writer gets its batch, and whether it then gives way to it.</summary>
public sealed class WriterFirstTests
{
    private const int Large = GroupSettings.LargeBatchBytesMin;

    [Theory]
    [InlineData(1)]
    [InlineData(Large)]
    public void Entries_are_sent_before_they_go_to_the_own_log(int bytes)
    {
        SteppedCluster cluster = new();
        SteppedNode leader = cluster.ElectLeader();
        cluster.RunFor(0.2);
        List<PersistBatch?> handedOver = [];
        cluster.Loses = (_, _, message) =>
        {
            if (message is RaftPeerMessage { EntrySpan.IsEmpty: false })
            {
                handedOver.Add(leader.HandedOver);
            }

            return false;
        };

        cluster.Commit(leader, new string('x', bytes));

        Assert.Equal([null, null], handedOver);
    }

    [Theory]
    [InlineData(Large - 1, true)]
    [InlineData(Large, false)]
    public void A_leader_with_nothing_to_apply_gives_way_only_behind_a_small_batch(int bytes, bool goesFirst)
    {
        SteppedCluster cluster = new();
        SteppedNode leader = cluster.ElectLeader();
        cluster.RunFor(0.2);

        leader.Propose(new string('x', bytes));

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
}
