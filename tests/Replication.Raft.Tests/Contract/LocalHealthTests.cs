using Replication.Raft.Primitives;
using Replication.Raft.Tests.Clusters;
using static Replication.Raft.Tests.Clusters.SingleCore;

namespace Replication.Raft.Tests.Contract;

/// <summary>A node that has stood still of late bears the silence of others for longer; within bounds.</summary>
public class LocalHealthTests
{
    [Theory]
    [InlineData(-5, 0, 0)]
    [InlineData(200, 0, 400)]
    [InlineData(600, 0, 1_200)]
    [InlineData(86_400_000, 0, 1_200)]
    [InlineData(200, 15_000, 300)]
    [InlineData(86_400_000, 30_000, 600)]
    [InlineData(600, 60_000, 0)]
    [InlineData(600, 86_400_000, 0)]
    public void A_follower_waits_for_twice_its_stall_longer_and_forgets_it_in_a_minute(int stall, int ago, int grace)
    {
        SingleCore core = Follower(log: [1]);
        TimeSpan usual = Patience(core);
        Stall(core, stall);
        core.Pass(ago);

        Assert.Equal(grace, (Patience(core) - usual).TotalMilliseconds);
    }

    [Theory]
    [InlineData(100, 400)]
    [InlineData(300, 600)]
    public void A_later_stall_counts_if_it_is_more_than_what_is_left_of_the_earlier(int stall, int grace)
    {
        SingleCore core = Follower(log: [1]);
        TimeSpan usual = Patience(core);
        Stall(core, 400);
        core.Pass(30_000);
        Stall(core, stall);

        Assert.Equal(grace, (Patience(core) - usual).TotalMilliseconds);
    }

    [Fact]
    public void The_stall_that_it_overslept_in_counts_at_once()
    {
        SingleCore core = Follower(log: [1]);
        TimeSpan usual = Patience(core);
        core.Pass(5_000);
        Stall(core, 5_000);

        Assert.Equal(1_200, (core.Tick().NextDeadline - core.Now - usual).TotalMilliseconds);
    }

    [Fact]
    public void It_lets_a_healthier_one_stand_as_soon_as_ever()
    {
        SingleCore core = StalledFollower();
        core.RunFor(300);

        RaftOutput answer = core.Receive(VoteRequest(3, 2, Id(1, 1), isPreVote: true));

        Assert.True(answer.Sent.OfType<RequestVoteReply>().Single().Granted);
    }

    [Theory]
    [InlineData(false, 0, 300, 600)]
    [InlineData(true, 0, 12, 63)]
    [InlineData(false, 700, 12, 63)]
    [InlineData(true, 700, 12, 63)]
    [InlineData(false, 1_400, 12, 63)]
    public void A_connection_that_ends_is_no_stall(bool hasClosed, int after, int waitsFor, int standsWithin)
    {
        SingleCore core = StalledFollower();
        core.RunFor(after);

        RaftOutput output = core.Step(new PeerDisconnected(new NodeId(2)) { HasClosed = hasClosed });

        Assert.InRange(Left(core, output), waitsFor, standsWithin);
        core.WaitForDeadline();
        Assert.Equal(RaftRole.PreCandidate, core.Status.Role);
    }

    [Fact]
    public void That_to_another_follower_tells_nothing()
    {
        SingleCore core = StalledFollower();

        Assert.InRange(Left(core, core.Step(new PeerDisconnected(new NodeId(3)) { HasClosed = true })), 1_500, 1_800);
    }

    [Theory]
    [InlineData(299, 1_201, 1_501)]
    [InlineData(700, 12, 63)]
    public void It_stands_for_a_healthier_one_that_cannot_win_unless_it_hears_the_leader(int after, int from, int to)
    {
        SingleCore core = StalledFollower();
        core.RunFor(after);

        RaftOutput answer = core.Receive(VoteRequest(3, 2, Id(0, 0), isPreVote: true));

        Assert.False(answer.Sent.OfType<RequestVoteReply>().Single().Granted);
        Assert.InRange(Left(core, answer), from, to);
    }

    [Fact]
    public void Once_the_leader_is_given_up_the_rounds_of_an_election_take_no_longer()
    {
        SingleCore voter = StalledFollower();
        voter.RunFor(300);

        Assert.InRange(Left(voter, voter.Receive(VoteRequest(3, 2, Id(1, 1)))), 300, 600);

        SingleCore candidate = StalledFollower();

        Assert.InRange(Left(candidate, candidate.WaitForDeadline()), 300, 600);
        Assert.Equal(RaftRole.PreCandidate, candidate.Status.Role);
    }

    [Fact]
    public void A_leader_waits_as_much_longer_for_a_majority()
    {
        SingleCore core = SettledLeader();
        Stall(core, 200);
        core.RunFor(990);
        Assert.Equal(RaftRole.Leader, core.Status.Role);

        core.RunFor(10);
        Assert.Equal(RaftRole.Follower, core.Status.Role);
    }

    [Fact]
    public void A_leader_that_hears_nobody_does_not_get_idle_meanwhile()
    {
        SingleCore core = SettledLeader(NewConfig(3, idleHeartbeat: TimeSpan.FromSeconds(30)));
        Stall(core, 600);
        core.RunFor(1_800);

        Assert.Equal(RaftRole.Follower, core.Status.Role);
    }

    private static SingleCore StalledFollower()
    {
        SingleCore core = Follower(log: [1]);
        Stall(core, 600);
        Assert.True(Patience(core) >= TimeSpan.FromMilliseconds(1_500));
        return core;
    }

    private static void Stall(SingleCore core, int milliseconds) =>
        core.Step(new Stalled(TimeSpan.FromMilliseconds(milliseconds)));

    // How long it waits after a heartbeat.
    private static TimeSpan Patience(SingleCore core) => core.Receive(Beat(2, term: 1)).NextDeadline - core.Now;

    private static double Left(SingleCore core, RaftOutput output) =>
        (output.NextDeadline - core.Now).TotalMilliseconds;
}
