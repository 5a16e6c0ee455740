using Replication.Raft.Primitives;
using Replication.Raft.Tests.Clusters;
using static Replication.Raft.Tests.Clusters.SingleCore;

namespace Replication.Raft.Tests.Contract;

/// <summary>Groups in which nothing happens cost next to nothing, and wake at once.</summary>
public class QuiescenceTests
{
    private static readonly TimeSpan Idle = TimeSpan.FromSeconds(30);

    [Fact]
    public void The_leader_of_an_idle_group_beats_slowly_and_says_so()
    {
        SingleCore core = IdleLeader();
        Instant before = core.Now;

        Heartbeat next = NextBeat(core);

        Assert.InRange(core.Now - before, Idle - (Idle / 32), Idle);
        Assert.Equal(Idle - core.Config.HeartbeatInterval, next.Pause);
        Assert.All(core.Core.Peers, peer => Assert.True(peer.IsActive));
    }

    [Fact]
    public void It_wants_no_step_between_two_heartbeats()
    {
        SingleCore core = IdleLeader();
        NextBeat(core);

        Assert.Contains(core.WaitForDeadline().Sent, message => message is Heartbeat { Round: > Heartbeat.NoRound });
    }

    [Theory]
    [InlineData("proposal")]
    [InlineData("read")]
    [InlineData("vote request")]
    [InlineData("hanging disk")]
    [InlineData("lost connection")]
    public void Whatever_happens_wakes_it(string what)
    {
        SingleCore core = IdleLeader();
        core.Wait(20_000);
        _ = what switch
        {
            "proposal" => core.Propose(),
            "read" => core.Step(new ReadRequested(1)),
            "vote request" => core.Receive(VoteRequest(3, 2, Id(1, 1), isPreVote: true)),
            "hanging disk" => core.Step(DiskHung.Instance),
            _ => core.Step(new PeerDisconnected(new NodeId(3))),
        };
        Instant before = core.Now;

        Heartbeat next = NextBeat(core);

        Assert.True(core.Now - before <= core.Config.HeartbeatInterval);
        Assert.Equal(TimeSpan.Zero, next.Pause);
        Assert.Equal(RaftRole.Leader, core.Status.Role);
    }

    [Fact]
    public void A_leader_that_nobody_answers_any_more_gives_up_all_the_same()
    {
        SingleCore core = IdleLeader();
        core.Step(new PeerDisconnected(new NodeId(2)));
        core.RunFor(core.Config.ElectionTimeoutMax.TotalMilliseconds);
        Assert.Equal(RaftRole.Follower, core.Status.Role);
    }

    [Fact]
    public void A_follower_waits_as_long_as_it_is_told_but_not_for_a_leader_that_it_lost()
    {
        SingleCore core = Follower(log: [1]);
        core.Receive(Beat(2, term: 1) with { Pause = Idle });
        core.Wait(Idle.TotalMilliseconds);
        Assert.Equal(RaftRole.Follower, core.Status.Role);
        Assert.False(IsGranted(core));

        core.Step(new PeerDisconnected(new NodeId(2)));
        Assert.True(IsGranted(core));
        core.RunFor(core.Config.ElectionTimeoutMax.TotalMilliseconds);
        Assert.Equal(RaftRole.PreCandidate, core.Status.Role);
    }

    [Fact]
    public void Who_is_gone_counts_as_gone_also_while_the_group_is_idle()
    {
        SingleCore core = IdleLeader();
        core.Step(new PeerDisconnected(new NodeId(3)));
        while (NextBeat(core, voters: 2).Pause == TimeSpan.Zero)
        {
        }

        Assert.Equal([true, false], core.Core.Peers.Select(peer => peer.IsActive));
        core.Wait(10_000);
        core.Step(new ReadRequested(1));
        Assert.Equal([true, false], core.Core.Peers.Select(peer => peer.IsActive));
        Assert.Equal(ProposalResult.MajorityNotActive, core.Change(Group([1, 3])).Proposal);

        // It is back.
        NextBeat(core);
        Assert.Equal([true, true], core.Core.Peers.Select(peer => peer.IsActive));
    }

    [Fact]
    public void Whoever_hears_that_the_leader_is_missed_asks_it_and_waits_no_longer_than_usual()
    {
        SingleCore core = Follower(log: [1]);
        core.Receive(Beat(2, term: 1) with { Pause = Idle });
        core.Wait(1000);

        RaftOutput output = core.Receive(VoteRequest(3, 2, Id(1, 1), isPreVote: true));

        Assert.False(output.Sent.OfType<RequestVoteReply>().Single().Granted);
        RequestVote asked = output.Sent.OfType<RequestVote>().Single();
        Assert.Equal((new NodeId(2), true), (asked.To, asked.IsPreVote));
        Assert.True(IsGranted(core));
    }

    [Fact]
    public void A_leader_that_answers_no_read_is_waited_for_no_longer_than_usual()
    {
        SingleCore core = Follower(log: [1]);
        core.Receive(Beat(2, term: 1) with { Pause = Idle });
        core.Step(new ReadRequested(1));
        core.WaitForDeadline();
        core.WaitForDeadline();
        Assert.Equal(RaftRole.PreCandidate, core.Status.Role);
        Assert.True(core.Now - new Instant(1_000_000_000) < TimeSpan.FromSeconds(2));
    }

    private static bool IsGranted(SingleCore core) => core.Receive(VoteRequest(3, 2, Id(1, 1), isPreVote: true))
        .Sent.OfType<RequestVoteReply>().Single().Granted;

    private static SingleCore IdleLeader()
    {
        SingleCore core = SettledLeader(NewConfig(3, idleHeartbeat: Idle));
        Instant settled = core.Now;
        while (NextBeat(core).Pause == TimeSpan.Zero)
        {
            Assert.True(core.Now - settled < TimeSpan.FromSeconds(2), "It never gets idle.");
        }

        return core;
    }

    private static Heartbeat NextBeat(SingleCore core, int voters = 3)
    {
        Heartbeat? beat = null;
        while (beat is not { Round: > Heartbeat.NoRound })
        {
            beat = core.WaitForDeadline().Sent.OfType<Heartbeat>().FirstOrDefault();
        }

        for (int from = 2; from <= voters; from++)
        {
            core.Receive(BeatReply(from, core.Term.Value, beat.Round));
        }

        return beat;
    }
}
