using Replication.Raft.Primitives;
using Replication.Raft.Reads;
using Replication.Raft.Tests.Clusters;
using static Replication.Raft.Tests.Clusters.SingleCore;

namespace Replication.Raft.Tests.Paper;

/// <summary>What the paper (§8) and the thesis (§6.4) ask of reads, step by step.</summary>
public class ReadPaperTests
{
    // Paper §8: a leader answers a read only after it exchanged heartbeats with a majority, begun after the read came.
    [Fact]
    public void A_read_is_confirmed_by_a_round_that_began_after_it()
    {
        SingleCore core = SettledLeader(voters: 5);

        RaftOutput asked = core.Step(new ReadRequested(7));
        long round = Assert.IsType<Heartbeat>(asked.Sent[^1]).Round;
        Assert.Empty(asked.Reads);

        Assert.Empty(core.Receive(BeatReply(2, term: 1, round - 1)).Reads);
        Assert.Empty(core.Receive(BeatReply(3, term: 1, round - 1)).Reads);
        Assert.Empty(core.Receive(BeatReply(2, term: 1, round)).Reads);
        Assert.Empty(core.Receive(BeatReply(2, term: 1, round)).Reads);

        ReadIndexResult read = Assert.Single(core.Receive(BeatReply(4, term: 1, round)).Reads);
        Assert.Equal(new ReadIndexResult(7, true, new LogIndex(1)), read);
    }

    // Thesis §6.4, step 3: the round must have begun after the read, in the leader's own term. A heartbeat that the
    // same node sent as leader of an earlier term may arrive this late, and is answered with the term of now.
    [Fact]
    public void An_answer_to_a_heartbeat_of_an_earlier_term_names_no_round_of_the_current_one()
    {
        SingleCore core = Follower(term: 7);

        HeartbeatReply reply = Assert.IsType<HeartbeatReply>(
            Assert.Single(core.Receive(Beat(2, term: 5, round: 497)).Sent));

        Assert.Equal(new Term(7), reply.Term);
        Assert.Equal(0, reply.Round);
    }

    // Thesis §6.4, step 1: until an entry of the leader's own term is committed, it doesn't know what is.
    [Fact]
    public void No_read_is_confirmed_before_the_no_op_is_committed()
    {
        SingleCore core = Leader(log: [1, 1], term: 1);
        long round = core.Step(new ReadRequested(7)).Sent.OfType<Heartbeat>().First().Round;
        core.Receive(BeatReply(2, term: 2, round));
        Assert.Empty(core.Receive(BeatReply(3, term: 2, round)).Reads);

        core.Persist();
        ReadIndexResult read = Assert.Single(core.Receive(Acknowledge(2, term: 2, match: 3)).Reads);
        Assert.Equal(new LogIndex(3), read.Index);
    }

    // Thesis §6.4: one round of heartbeats serves any number of reads that came before it.
    [Fact]
    public void One_round_serves_all_reads_that_came_before_it()
    {
        SingleCore core = SettledLeader();
        long first = core.Step(new ReadRequested(1)).Sent.OfType<Heartbeat>().First().Round;
        Assert.Empty(core.Step(new ReadRequested(2)).Sent);
        Assert.Empty(core.Step(new ReadRequested(3)).Sent);

        RaftOutput output = core.Receive(BeatReply(2, term: 1, first));
        Assert.Equal([1], output.Reads.Select(read => read.ReadId));
        long second = output.Sent.OfType<Heartbeat>().First().Round;

        Assert.Equal([2, 3], core.Receive(BeatReply(2, term: 1, second)).Reads.Select(read => read.ReadId));
    }

    [Fact]
    public void Rounds_overlap_and_each_confirms_only_the_reads_before_it()
    {
        SingleCore core = SettledLeader();
        long first = core.Step(new ReadRequested(1)).Sent.OfType<Heartbeat>().First().Round;
        Assert.Equal(core.Now + RoundPace.DistantSpacing, core.Step(new ReadRequested(2)).NextDeadline);
        Assert.NotEmpty(core.WaitForDeadline().Sent);
        core.Pass(1);
        Assert.NotEmpty(core.Step(new ReadRequested(3)).Sent);

        Assert.Equal([1, 2], core.Receive(BeatReply(2, term: 1, first + 1)).Reads.Select(read => read.ReadId));
        Assert.Empty(core.Receive(BeatReply(3, term: 1, first)).Reads);
        Assert.Equal([3], core.Receive(BeatReply(3, term: 1, first + 2)).Reads.Select(read => read.ReadId));
    }

    [Theory]
    [InlineData(3, false)]
    [InlineData(60, true)]
    public void After_a_quick_round_only_much_slower_ones_make_rounds_overlap(int milliseconds, bool overlap)
    {
        SingleCore core = SettledLeader();
        for (int round = 1; round <= 20; round++)
        {
            core.Step(new ReadRequested(round));
            core.Pass(round == 1 ? 0.2 : milliseconds);
            Assert.Single(core.Receive(BeatReply(2, term: 1, round)).Reads);
        }

        core.Step(new ReadRequested(21));
        core.Pass(2);

        Assert.Equal(overlap, core.Step(new ReadRequested(22)).Messages.Count > 0);
    }

    [Fact]
    public void Unconfirmed_rounds_are_bounded()
    {
        SingleCore core = SettledLeader();
        int rounds = 0;
        for (int read = 1; read < ReadIndexQueue.MaxRounds + 10; read++)
        {
            rounds += core.Step(new ReadRequested(read)).Messages.Count / 2;
            core.Pass(RoundPace.DistantSpacing.TotalMilliseconds);
        }

        Assert.Equal(ReadIndexQueue.MaxRounds, rounds);
    }

    [Fact]
    public void A_read_index_commits_only_entries_from_its_leader_even_if_they_arrive_later()
    {
        SingleCore core = Follower(log: [1, 1]);
        core.Receive(Beat(from: 2, term: 2));

        core.Receive(Reply(ReadIndexRequest.NoRead, index: 3) with { Term = new Term(2) });
        Assert.Equal(0, core.Status.CommitIndex.Value);

        core.Receive(Append(from: 2, term: 2, Id(1, 1), [2]));
        Assert.Equal(2, core.Status.CommitIndex.Value);

        core.Receive(Append(from: 2, term: 2, Id(2, 2), [2, 2]));
        Assert.Equal(3, core.Status.CommitIndex.Value);
    }

    [Theory]
    [InlineData(2, true)]
    [InlineData(3, false)]
    [InlineData(4, false)]
    public void During_a_change_a_request_needs_no_round_only_from_a_voter_of_both_sides(int from, bool isConfirmed)
    {
        SingleCore core = LeaderWithLearner();
        core.Change(Group([1, 2, 4]));
        Assert.True(core.Status.Membership.IsJoint);

        Assert.Equal(isConfirmed, core.Receive(Request(from, readId: 44)).Sent.OfType<ReadIndexReply>().Any());
    }

    // Thesis §6.4: a follower asks the leader for the read index, and the leader confirms as for its own reads.
    [Fact]
    public void A_follower_asks_its_leader_and_passes_the_answer_on()
    {
        SingleCore core = Follower(log: [1]);
        core.Receive(Beat(from: 2, term: 1, commit: 1));

        long wireId = Assert.IsType<ReadIndexRequest>(Assert.Single(core.Step(new ReadRequested(5)).Sent)).ReadId;

        Assert.Empty(core.Receive(Reply(wireId + 1, 9)).Reads);
        ReadIndexResult read = Assert.Single(core.Receive(Reply(wireId, 9)).Reads);
        Assert.Equal(new ReadIndexResult(5, true, new LogIndex(9)), read);
        Assert.Empty(core.Receive(Reply(wireId, 9)).Reads);
    }

    // Thesis §6.4: the leader answers a follower's request when a round confirms it.
    [Fact]
    public void A_leader_answers_a_followers_request_after_a_round()
    {
        SingleCore core = SettledLeader(voters: 5);
        RaftOutput asked = core.Receive(Request(from: 3, readId: 44));
        Assert.Empty(asked.Sent.OfType<ReadIndexReply>());
        long round = asked.Sent.OfType<Heartbeat>().First().Round;
        core.Receive(BeatReply(2, term: 1, round));

        ReadIndexReply reply = core.Receive(BeatReply(4, term: 1, round)).Sent.OfType<ReadIndexReply>().Single();

        Assert.True(reply is { ReadId: 44, Confirmed: true, Index.Value: 1, To.Value: 3 });
    }

    // The network may deliver a request twice, and replies to the round of its first copy late.
    [Fact]
    public void A_repeated_request_lets_no_old_reply_confirm_a_later_read()
    {
        SingleCore core = SettledLeader(voters: 5);
        long round = core.Receive(Request(from: 3, readId: 44)).Sent.OfType<Heartbeat>().First().Round;
        core.Receive(BeatReply(2, term: 1, round));
        Assert.Single(core.Receive(BeatReply(4, term: 1, round)).Sent.OfType<ReadIndexReply>());
        core.Step(new ReadRequested(7));

        core.Receive(Request(from: 3, readId: 44));
        for (int from = 2; from <= 5; from++)
        {
            RaftOutput output = core.Receive(BeatReply(from, term: 1, round));
            Assert.Empty(output.Reads);
            Assert.Empty(output.Sent.OfType<ReadIndexReply>());
        }

        core.Receive(BeatReply(2, term: 1, round + 1));
        Assert.Equal([7], core.Receive(BeatReply(4, term: 1, round + 1)).Reads.Select(read => read.ReadId));
    }

    // The only voter is a majority, but the reply must still go to the node that asked.
    [Fact]
    public void A_single_voter_answers_the_request_of_its_learner()
    {
        SingleCore core = SettledLeader(voters: 1);
        core.Change(Group([1], 2));
        core.AcknowledgeAll(2);

        RaftOutput asked = core.Receive(Request(from: 2, readId: 44, core.Term.Value));

        ReadIndexReply reply = Assert.Single(asked.Sent.OfType<ReadIndexReply>());
        Assert.True(reply is { ReadId: 44, Confirmed: true, To.Value: 2 });
        Assert.Equal(core.Status.CommitIndex, reply.Index);
        Assert.Empty(asked.Reads);
    }

    // A follower that asks in this term has voted for nobody later: with the leader it is a majority of three.
    [Fact]
    public void A_followers_request_confirms_its_own_read_and_no_other()
    {
        SingleCore core = SettledLeader();
        core.Step(new ReadRequested(7));

        RaftOutput asked = core.Receive(Request(from: 3, readId: 44));

        Assert.True(Assert.Single(asked.Sent) is ReadIndexReply
        {
            ReadId: 44, Confirmed: true, Index.Value: 1, To.Value: 3,
        });
        Assert.Empty(asked.Reads);
    }

    // Thesis §6.4, step 1 holds for it too.
    [Fact]
    public void A_followers_request_confirms_nothing_before_the_no_op_is_committed()
    {
        SingleCore core = Leader(log: [1, 1], term: 1);

        Assert.Empty(core.Receive(Request(from: 3, readId: 44, term: 2)).Sent.OfType<ReadIndexReply>());
    }

    // Thesis §4.3: while the members change, both configurations must agree; a learner agrees to nothing.
    [Fact]
    public void A_request_of_a_learner_needs_a_round()
    {
        SingleCore core = SettledLeader();
        RaftMember learner = new(new NodeId(4), Role: MemberRole.Learner);
        core.Step(new ChangeMembership(
            new([.. Enumerable.Range(1, 3).Select(id => new RaftMember(new NodeId(id))), learner])));

        RaftOutput asked = core.Receive(Request(from: 4, readId: 44));

        Assert.Empty(asked.Sent.OfType<ReadIndexReply>());
        Assert.NotEmpty(asked.Sent.OfType<Heartbeat>());
    }

    // A read never hangs: without a leader it fails at once.
    [Fact]
    public void A_read_without_a_leader_fails_at_once()
    {
        Assert.False(Assert.Single(Follower().Step(new ReadRequested(1)).Reads).Confirmed);
    }

    // A read never hangs: without an answer it fails after an election timeout, though heartbeats keep coming.
    [Fact]
    public void A_forwarded_read_without_an_answer_fails_after_an_election_timeout()
    {
        SingleCore core = Follower();
        core.Receive(Beat(from: 2, term: 1));
        core.Step(new ReadRequested(1));
        for (int beat = 0; beat < 11; beat++)
        {
            Assert.Empty(core.Wait(50).Reads);
            core.Receive(Beat(from: 2, term: 1));
        }

        Assert.Equal(new ReadIndexResult(1, false, LogIndex.Zero), Assert.Single(core.Wait(50).Reads));
    }

    // A read never hangs: when its leader is gone, it fails.
    [Fact]
    public void A_forwarded_read_fails_when_the_leader_changes()
    {
        SingleCore core = Follower();
        core.Receive(Beat(from: 2, term: 1));
        core.Step(new ReadRequested(1));

        Assert.False(Assert.Single(core.Receive(Beat(from: 3, term: 2)).Reads).Confirmed);
    }

    // Thesis §6.4: a deposed leader confirms nothing; its own reads and those of others fail.
    [Fact]
    public void A_leader_that_loses_its_office_fails_the_reads_that_wait_on_it()
    {
        SingleCore core = SettledLeader(voters: 5);
        core.Step(new ReadRequested(1));
        core.Receive(Request(from: 3, readId: 44));

        RaftOutput output = core.Receive(Beat(from: 2, term: 2));

        Assert.False(Assert.Single(output.Reads).Confirmed);
        Assert.False(output.Sent.OfType<ReadIndexReply>().Single().Confirmed);
    }

    // A follower that isn't the leader refuses instead of keeping the reader waiting.
    [Fact]
    public void A_node_that_does_not_lead_refuses_a_forwarded_read()
    {
        RaftOutput output = Follower(term: 1).Receive(Request(from: 3, readId: 44));

        Assert.False(Assert.IsType<ReadIndexReply>(Assert.Single(output.Sent)).Confirmed);
    }

    private static ReadIndexRequest Request(int from, long readId, long term = 1) =>
        new() { From = new NodeId(from), To = new NodeId(1), Term = new Term(term), ReadId = readId };

    private static ReadIndexReply Reply(long wireId, long index) => new()
    {
        From = new NodeId(2),
        To = new NodeId(1),
        Term = new Term(1),
        ReadId = wireId,
        Confirmed = true,
        Index = new LogIndex(index),
    };
}
