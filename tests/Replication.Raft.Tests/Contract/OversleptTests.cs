using Replication.Raft.Primitives;
using Replication.Raft.Tests.Clusters;
using static Replication.Raft.Tests.Clusters.SingleCore;

namespace Replication.Raft.Tests.Contract;

/// <summary>A node that has not run doesn't blame the others for the silence; once.</summary>
public class OversleptTests
{
    [Theory]
    [InlineData(590)]
    [InlineData(5_000)]
    public void A_leader_asks_its_followers_before_it_gives_up(int pause)
    {
        SingleCore core = SettledLeader();
        for (int time = 0; time < 3; time++)
        {
            Assert.Contains(core.Wait(pause).Sent, sent => sent is Heartbeat { Round: > Heartbeat.NoRound });
            core.RunFor(299);
            Assert.Equal(RaftRole.Leader, core.Status.Role);
            core.Receive(BeatReply(2, term: 1, round: 1));
        }
    }

    [Fact]
    public void The_leader_of_an_idle_group_waits_for_a_majority_of_the_answers()
    {
        SingleCore core = SettledLeader(NewConfig(5, idleHeartbeat: TimeSpan.FromSeconds(1)));
        for (int beat = 0; beat < 2; beat++)
        {
            core.Wait(5_000);
            core.Receive(BeatReply(2, term: 1, round: 1));
            core.Wait(299);
            Assert.Equal(RaftRole.Leader, core.Status.Role);
            core.Receive(BeatReply(3, term: 1, round: 1));
        }
    }

    [Fact]
    public void A_leader_that_nobody_answers_then_gives_up()
    {
        SingleCore core = SettledLeader();
        core.Wait(5_000);
        core.RunFor(300);
        Assert.Equal(RaftRole.Follower, core.Status.Role);
    }

    [Fact]
    public void A_leader_that_is_always_late_gives_up_too()
    {
        SingleCore core = SettledLeader();
        core.Wait(5_000);
        core.Wait(5_000);
        Assert.Equal(RaftRole.Follower, core.Status.Role);
    }

    [Fact]
    public void A_follower_listens_before_it_stands()
    {
        SingleCore core = Follower(log: [1]);
        for (int time = 0; time < 3; time++)
        {
            core.Receive(Beat(2, term: 1));
            core.Wait(5_000);
            core.RunFor(299);
            Assert.Equal(RaftRole.Follower, core.Status.Role);
        }

        core.RunFor(301);
        Assert.Equal(RaftRole.PreCandidate, core.Status.Role);
    }

    [Fact]
    public void A_follower_that_is_always_late_stands_too()
    {
        SingleCore core = Follower(log: [1]);
        core.Receive(Beat(2, term: 1));
        core.Wait(5_000);
        core.Wait(5_000);
        Assert.Equal(RaftRole.PreCandidate, core.Status.Role);
    }

    [Fact]
    public void A_leader_that_closed_its_connection_is_not_waited_for()
    {
        SingleCore core = Follower(log: [1]);
        core.Receive(Beat(2, term: 1));
        core.Step(new PeerDisconnected(new NodeId(2)) { HasClosed = true });
        core.Wait(5_000);
        Assert.Equal(RaftRole.PreCandidate, core.Status.Role);
    }
}
