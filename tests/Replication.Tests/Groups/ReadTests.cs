namespace Replication.Tests.Groups;

public sealed class ReadTests
{
    [Fact]
    public void A_read_on_a_follower_waits_until_what_was_acknowledged_before_it_is_applied_there()
    {
        SteppedCluster cluster = new();
        SteppedNode leader = cluster.ElectLeader();
        cluster.RunFor(0.2);
        SteppedNode slow = cluster.Follower;
        slow.IsFlushStalled = true;
        cluster.Commit(leader, "a");

        TestRead read = slow.Read();
        cluster.RunFor(0.1);
        Assert.Null(read.Position);

        slow.IsFlushStalled = false;
        Assert.True(cluster.RunUntil(() => read.Position is not null, 1));
        Assert.Equal(["a"], read.Seen);
        Assert.Equal(leader.Id, read.Position!.Value.Leader);
    }

    [Fact]
    public void A_read_made_right_after_a_restart_sees_what_was_acknowledged_before()
    {
        SteppedCluster cluster = new();
        SteppedNode leader = cluster.ElectLeader();
        cluster.Commit(leader, "a");
        foreach (SteppedNode node in cluster.Nodes)
        {
            cluster.Kill(node);
            node.Start();
        }

        TestRead[] reads = [.. cluster.Nodes.Select(node => node.Read())];

        Assert.True(cluster.RunUntil(() => reads.All(read => read.Position is not null), 4));
        Assert.All(reads, read => Assert.Equal(["a"], read.Seen));
    }

    [Fact]
    public void An_isolated_leader_answers_no_read()
    {
        SteppedCluster cluster = new();
        SteppedNode old = cluster.ElectLeader();
        cluster.RunFor(0.2);
        cluster.Isolate(old);

        TestRead read = old.Read();
        cluster.RunFor(5.5);

        Assert.Null(read.Position);
        Assert.IsType<QuorumUnavailableException>(read.Error);
    }

    [Fact]
    public void A_read_that_waited_through_an_election_is_answered()
    {
        SteppedCluster cluster = new();
        SteppedNode leader = cluster.ElectLeader();
        cluster.Commit(leader, "a");
        SteppedNode follower = cluster.Follower;
        cluster.Kill(leader);

        TestRead read = follower.Read();

        Assert.True(cluster.RunUntil(() => read.Position is not null, 4));
        Assert.Equal(["a"], read.Seen);
    }

    [Fact]
    public void Reads_that_wait_together_share_a_round()
    {
        SteppedCluster cluster = new();
        SteppedNode leader = cluster.ElectLeader();
        cluster.RunFor(0.2);
        int lines = cluster.Lines.Count;

        TestRead[] reads = [.. Enumerable.Range(0, 100).Select(_ => leader.Read())];

        Assert.True(cluster.RunUntil(() => reads.All(read => read.Position is not null), 0.04));
        Assert.InRange(cluster.Lines.Skip(lines).Count(line => line.Contains(" Heartbeat {")), 2, 4);
    }

    [Theory]
    [InlineData(7, 1)]
    [InlineData(8, 7)]
    [InlineData(80, 70)]
    [InlineData(1000, 112)]
    public void Behind_a_round_of_many_the_next_begins_when_most_are_there(int before, int enough)
    {
        SteppedCluster cluster = new();
        SteppedNode leader = LeaderAfterRound(cluster, before);

        Assert.False(BeginsRound(cluster, leader, enough - 1, 0.0005));
        Assert.True(BeginsRound(cluster, leader, 1, 0.0001));
    }

    [Theory]
    [InlineData(20, 1)]
    [InlineData(100, 2)]
    public void A_read_that_nobody_joins_waits_for_its_time_and_the_next_not_at_all(int before, int milliseconds)
    {
        SteppedCluster cluster = new();
        SteppedNode leader = LeaderAfterRound(cluster, before);

        Assert.False(BeginsRound(cluster, leader, 1, (milliseconds / 1000.0) - 0.0001));
        Assert.True(BeginsRound(cluster, leader, 0, 0.0002));
        cluster.RunFor(0.01);
        Assert.True(BeginsRound(cluster, leader, 1, 0.0001));
    }

    [Fact]
    public void A_read_long_after_a_round_of_many_waits_for_nobody()
    {
        SteppedCluster cluster = new();
        SteppedNode leader = LeaderAfterRound(cluster, 100);
        cluster.RunFor(0.11);

        Assert.True(BeginsRound(cluster, leader, 1, 0.0001));
    }

    private static SteppedNode LeaderAfterRound(SteppedCluster cluster, int count)
    {
        SteppedNode leader = cluster.ElectLeader();
        cluster.RunFor(0.2);
        TestRead[] reads = [.. Enumerable.Range(0, count).Select(_ => leader.Read())];
        Assert.True(cluster.RunUntil(() => reads.All(read => read.Position is not null)));
        return leader;
    }

    private static bool BeginsRound(SteppedCluster cluster, SteppedNode leader, int reads, double seconds)
    {
        int lines = cluster.Lines.Count;
        for (int i = 0; i < reads; i++)
        {
            leader.Read();
        }

        cluster.RunFor(seconds);
        return cluster.Lines.Skip(lines).Any(line => line.Contains(" Heartbeat {"));
    }
}
