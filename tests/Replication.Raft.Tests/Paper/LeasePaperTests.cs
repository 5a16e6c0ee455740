using Replication.Raft.Primitives;
using Replication.Raft.Tests.Clusters;
using static Replication.Raft.Tests.Clusters.SingleCore;

namespace Replication.Raft.Tests.Paper;

/// <summary>What the thesis (§6.4.1) asks of reads by the clock, step by step.</summary>
public class LeasePaperTests
{
    private const int LeaseMilliseconds = 200;

    // "Once the leader's heartbeats were acknowledged by a majority of the cluster, the leader would assume that no
    // other server will become leader for about an election timeout": from when they were sent, less what clocks drift.
    [Fact]
    public void A_lease_counts_from_when_a_majority_was_asked()
    {
        SingleCore core = LeaderWithDuration();
        Assert.Equal(default, core.Status.LeaseUntil);
        long round = NextRound(core);
        Instant sent = core.Now;
        core.Wait(20);
        Assert.Equal(default, core.Status.LeaseUntil);

        core.Receive(BeatReply(2, term: 1, round));
        Assert.Equal(sent + TimeSpan.FromMilliseconds(LeaseMilliseconds * 0.8), core.Status.LeaseUntil);
    }

    // Before an entry of its own term is committed, it doesn't know what earlier leaders have answered.
    [Fact]
    public void A_new_leader_has_no_lease_before_its_no_op_is_committed()
    {
        SingleCore core = Voter(commit: 2);
        core.Win();
        core.Receive(Acknowledge(2, term: 2, match: 2));
        core.Receive(BeatReply(2, term: 2, NextRound(core)));
        Assert.Equal((RaftRole.Leader, default), (core.Status.Role, core.Status.LeaseUntil));

        core.AcknowledgeAll(2, 3);
        core.Receive(BeatReply(2, term: 2, NextRound(core)));
        Assert.True(core.Status.LeaseUntil > core.Now);
    }

    // A leader whose connections broke may be well, and answer reads.
    [Fact]
    public void A_promise_outlives_the_connection_of_the_leader()
    {
        SingleCore core = Voter();
        core.Receive(Beat(2, term: 1));
        core.Step(new PeerDisconnected(new NodeId(2)) { HasClosed = true });
        core.Wait(LeaseMilliseconds - 1);
        Assert.Equal(RaftRole.Follower, core.Status.Role);
        Assert.Empty(core.Receive(VoteRequest(3, 2, Id(1, 2))).Sent.OfType<RequestVoteReply>());
        Assert.Equal(new Term(1), core.Term);
    }

    // An answer is a promise only of who knows for how long, and can't forget it.
    [Fact]
    public void An_answer_counts_only_from_who_has_the_duration_on_its_disk()
    {
        SingleCore core = LeaderOfFive();
        core.AcknowledgeAll(2, 3);
        long round = NextRound(core);
        core.Receive(BeatReply(4, term: 1, round));
        core.Receive(BeatReply(5, term: 1, round));
        Assert.Equal(default, core.Status.LeaseUntil);
        core.Receive(Acknowledge(4, term: 1, match: 2));
        Assert.Equal(default, core.Status.LeaseUntil);

        long next = NextRound(core);
        core.Receive(BeatReply(2, term: 1, next));
        core.Receive(BeatReply(4, term: 1, next));
        Assert.True(core.Status.LeaseUntil > core.Now);
    }

    // The target's vote requests are answered in spite of promises, and may be late.
    [Fact]
    public void Who_asked_another_to_lead_has_no_lease_for_the_rest_of_the_term()
    {
        SingleCore core = LeaseHolder();
        core.Step(new TransferLeadership(new NodeId(2)));
        Assert.Equal(default, core.Status.LeaseUntil);

        while (!core.Status.TransferTarget.IsNone)
        {
            core.Receive(BeatReply(2, term: 1, NextRound(core)));
        }

        core.Receive(BeatReply(2, term: 1, NextRound(core)));
        Assert.Equal((RaftRole.Leader, default), (core.Status.Role, core.Status.LeaseUntil));
    }

    [Fact]
    public void A_change_of_membership_ends_the_lease_until_it_is_committed()
    {
        SingleCore core = LeaseHolder();
        core.Change(Group([1, 2, 3], 4));
        Assert.Equal(default, core.Status.LeaseUntil);
        core.Receive(BeatReply(2, term: 1, NextRound(core)));
        core.Receive(BeatReply(3, term: 1, NextRound(core)));
        Assert.Equal(default, core.Status.LeaseUntil);

        core.AcknowledgeAll(2, 3);
        Assert.Equal(default, core.Status.LeaseUntil);
        core.Receive(BeatReply(2, term: 1, NextRound(core)));
        Assert.True(core.Status.LeaseUntil > core.Now);
        Assert.Equal(TimeSpan.FromMilliseconds(LeaseMilliseconds), core.Status.Membership.LeaseDuration);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_voter_keeps_its_promise_even_when_it_learns_of_a_later_term(bool isPreVote)
    {
        SingleCore core = Voter();
        core.Receive(Beat(2, term: 1));
        core.Receive(VoteReply(3, term: 5, granted: false));
        Assert.Equal((new Term(5), NodeId.None), (core.Term, core.Status.Leader));

        core.Wait(LeaseMilliseconds - 1);
        Assert.False(HasGranted(core.Receive(VoteRequest(3, term: isPreVote ? 6 : 5, Id(1, 2), isPreVote))));
        core.Wait(1);
        Assert.True(HasGranted(core.Receive(VoteRequest(3, term: isPreVote ? 6 : 5, Id(1, 2), isPreVote))));
    }

    [Fact]
    public void A_voter_that_has_stalled_promises_no_more_and_no_less()
    {
        SingleCore core = Voter();
        core.Step(new Stalled(TimeSpan.FromSeconds(1)));
        core.Receive(Beat(2, term: 1));
        core.Receive(VoteReply(3, term: 5, granted: false));

        core.Wait(LeaseMilliseconds - 1);
        Assert.False(HasGranted(core.Receive(VoteRequest(3, term: 5, Id(1, 2)))));
        core.Wait(1);
        Assert.True(HasGranted(core.Receive(VoteRequest(3, term: 5, Id(1, 2)))));
    }

    // The leader has given its lease up with that change.
    [Fact]
    public void A_promise_made_after_the_duration_was_shortened_ends_sooner()
    {
        SingleCore core = Voter();
        core.Receive(AppendMembership(Id(1, 2), NewConfig(3).Founders.WithLease(TimeSpan.FromMilliseconds(10))));
        core.Receive(Beat(2, term: 1));
        core.Receive(VoteReply(3, term: 5, granted: false));

        core.Wait(9);
        Assert.False(HasGranted(core.Receive(VoteRequest(3, term: 5, Id(1, 3)))));
        core.Wait(1);
        Assert.True(HasGranted(core.Receive(VoteRequest(3, term: 5, Id(1, 3)))));
    }

    // It can't know what it promised before.
    [Fact]
    public void A_voter_that_starts_votes_for_nobody_yet_and_does_not_stand()
    {
        SingleCore core = Voter(voters: 1);
        core.Wait(LeaseMilliseconds - 1);
        Assert.Equal(RaftRole.Follower, core.Status.Role);
        Assert.False(HasGranted(core.Receive(VoteRequest(3, term: 5, Id(1, 2)))));
        Assert.Equal(new Term(1), core.Term);

        core.Wait(1);
        Assert.Equal(RaftRole.Candidate, core.Status.Role);
    }

    [Fact]
    public void A_voter_follows_its_leaders_wish_at_once()
    {
        SingleCore core = Voter();
        core.Receive(Beat(2, term: 1));
        Assert.True(HasGranted(core.Receive(VoteRequest(3, term: 2, Id(1, 2), isTransfer: true))));
    }

    private static bool HasGranted(RaftOutput output) =>
        output.Sent.Concat(output.SentAfterPersist).OfType<RequestVoteReply>().Any(reply => reply.Granted);

    // Heartbeats between rounds only tell the commit index.
    private static long NextRound(SingleCore core)
    {
        long round = Heartbeat.NoRound;
        while (round == Heartbeat.NoRound)
        {
            round = core.WaitForDeadline().Sent.OfType<Heartbeat>().FirstOrDefault()?.Round ?? round;
        }

        return round;
    }

    // The duration is in its log, and in its settings.
    private static SingleCore Voter(int voters = 3, int commit = 0) =>
        Follower(NewConfig(voters, leaseMilliseconds: LeaseMilliseconds), new RaftRecovery
    {
        HardState = new HardState(new Term(1), NodeId.None),
        CommitIndex = new LogIndex(commit),
        Entries =
        [
            Header(1),
            new EntryHeader(new Term(1), EntryKind.Membership, 0, NewConfig(voters).Founders.WithLease(Duration)),
        ],
    });

    private static TimeSpan Duration => TimeSpan.FromMilliseconds(LeaseMilliseconds);

    // Its no-op and the entry with the duration are committed, and known to all.
    private static SingleCore LeaderWithDuration()
    {
        SingleCore core = SettledLeader(NewConfig(3, leaseMilliseconds: LeaseMilliseconds));
        core.AcknowledgeAll(2, 3);
        Assert.Equal(Duration, core.Status.Membership.LeaseDuration);
        return core;
    }

    private static SingleCore LeaderOfFive() => SettledLeader(NewConfig(5, leaseMilliseconds: LeaseMilliseconds));

    private static SingleCore LeaseHolder()
    {
        SingleCore core = LeaderWithDuration();
        core.Receive(BeatReply(2, term: 1, NextRound(core)));
        Assert.True(core.Status.LeaseUntil > core.Now);
        return core;
    }
}
