using Replication.Raft.Primitives;
using Replication.Raft.Tests.Clusters;
using static Replication.Raft.Tests.Clusters.SingleCore;

namespace Replication.Raft.Tests.Paper;

/// <summary>What chapter 4 of the thesis asks of changes of the members, sentence by sentence.</summary>
public class MembershipPaperTests
{
    // Thesis §4.1: a server uses the latest configuration in its log, whether its entry is committed or not.
    [Fact]
    public void A_follower_uses_a_membership_as_soon_as_it_is_in_its_log()
    {
        SingleCore core = Follower(log: [1], term: 1);

        core.Receive(AppendMembership(Id(1, 1), Group([1, 2, 3], 4)));

        Assert.Equal(Group([1, 2, 3], 4), core.Status.Membership);
        Assert.Equal((LogIndex.Zero, new LogIndex(2)), (core.Status.CommitIndex, core.Status.MembershipIndex));
    }

    // Thesis §4.1: a server must be ready to fall back to the configuration before, for an entry may be removed.
    [Fact]
    public void A_follower_falls_back_when_the_entry_is_truncated()
    {
        SingleCore core = Follower(log: [1], term: 1);
        core.Receive(AppendMembership(Id(1, 1), Group([1, 2, 3], 4)));

        core.Receive(Append(3, term: 2, Id(1, 1), [2]));

        Assert.Equal(Group([1, 2, 3]), core.Status.Membership);
        Assert.Equal(LogIndex.Zero, core.Status.MembershipIndex);
    }

    // Thesis §4.1: a server accepts entries from a leader that isn't part of its latest configuration.
    [Fact]
    public void A_follower_takes_entries_from_a_leader_that_it_does_not_know()
    {
        SingleCore core = Follower(log: [1], term: 1);

        core.Receive(Append(from: 9, term: 2, Id(1, 1), [2]));

        Assert.Equal((new NodeId(9), Id(2, 2)), (core.Status.Leader, core.Status.LastLogId));
    }

    // The same sentence, for what such a leader answers (thesis §6.4).
    [Fact]
    public void A_node_that_joins_reads_with_the_word_of_a_leader_that_it_does_not_know_yet()
    {
        SingleCore core = Joiner();
        core.Receive(Beat(from: 2, term: 1));
        core.Persist();
        ReadIndexRequest request = core.Step(new ReadRequested(7)).Sent.OfType<ReadIndexRequest>().Single();

        RaftOutput output = core.Receive(new ReadIndexReply
        {
            From = new NodeId(2),
            To = new NodeId(1),
            Term = new Term(1),
            ReadId = request.ReadId,
            Confirmed = true,
            Index = new LogIndex(3),
        });

        Assert.Equal(new ReadIndexResult(7, true, new LogIndex(3)), Assert.Single(output.Reads));
    }

    // Thesis §4.1: a change may begin only when the one before is committed.
    [Fact]
    public void A_leader_begins_no_change_before_the_last_one_is_committed()
    {
        SingleCore core = SettledLeader();
        Assert.Equal(ProposalResult.Accepted, core.Change(Group([1, 2, 3], 4)).Proposal);
        Assert.Equal(ProposalResult.MembershipChangeInProgress, core.Change(Group([1, 2, 3], 5)).Proposal);

        core.AcknowledgeAll(2);

        Assert.Equal(ProposalResult.Accepted, core.Change(Group([1, 2, 3], 5)).Proposal);
    }

    // The correction of the single-server changes of §4.1 (Ongaro, 2015), which holds for changes of learners here: a
    // leader commits an entry of its own term first.
    [Fact]
    public void A_leader_begins_no_change_before_its_first_entry_is_committed()
    {
        SingleCore core = Leader();
        Assert.Equal(ProposalResult.MembershipChangeInProgress, core.Change(Group([1, 2, 3], 4)).Proposal);

        core.AcknowledgeAll(2);

        Assert.Equal(ProposalResult.Accepted, core.Change(Group([1, 2, 3], 4)).Proposal);
    }

    // Thesis §4.2.1: the leader replicates entries to a new server, but it isn't counted towards majorities yet.
    [Fact]
    public void A_learner_is_sent_entries_and_does_not_count()
    {
        SingleCore core = LeaderWithLearner();

        RaftOutput output = core.Propose();
        Assert.Contains(output.Sent, message => message is AppendEntries { To.Value: 4, LastIndex.Value: 3 });
        core.AcknowledgeAll(4);
        Assert.Equal(new LogIndex(2), core.Status.CommitIndex);

        core.AcknowledgeAll(2);
        Assert.Equal(new LogIndex(3), core.Status.CommitIndex);
    }

    // Thesis §4.2.1: the leader waits until a new server has caught up before it begins the reconfiguration.
    [Fact]
    public void A_new_voter_must_have_been_a_learner_that_caught_up_and_answers()
    {
        SingleCore core = SettledLeader();
        Assert.Equal(ProposalResult.MemberNotCaughtUp, core.Change(Group([1, 2, 3, 4])).Proposal);
        core.Change(Group([1, 2, 3], 4));
        core.AcknowledgeAll(2, 3);
        Assert.Equal(ProposalResult.MemberNotCaughtUp, core.Change(Group([1, 2, 3, 4])).Proposal);

        core.AcknowledgeAll(4);
        core.Propose(count: 1_025);
        core.AcknowledgeAll(2, 3);
        Assert.Equal(ProposalResult.MemberNotCaughtUp, core.Change(Group([1, 2, 3, 4])).Proposal);

        core.Receive(Acknowledge(4, term: 1, match: 3));
        Assert.Equal(ProposalResult.Accepted, core.Change(Group([1, 2, 3, 4])).Proposal);
    }

    // The same sentence: a few entries may be much to bring.
    [Fact]
    public void A_learner_that_lacks_many_committed_bytes_is_not_promoted()
    {
        SingleCore core = LeaderWithLearner();
        core.Propose(count: 3, sizeBytes: 1 << 19);
        core.AcknowledgeAll(2, 3);
        Assert.Equal(ProposalResult.MemberNotCaughtUp, core.Change(Group([1, 2, 3, 4])).Proposal);

        core.Receive(Acknowledge(4, term: 1, match: 3));
        core.Propose(count: 3, sizeBytes: 1 << 19);
        Assert.Equal(ProposalResult.Accepted, core.Change(Group([1, 2, 3, 4])).Proposal);
    }

    // The same sentence: a server that fell silent holds up the new majority as one that lags does.
    [Fact]
    public void A_learner_that_fell_silent_is_not_promoted()
    {
        SingleCore core = LeaderWithLearner();
        core.Wait(500);
        core.AcknowledgeAll(2, 3);
        core.Wait(200);

        Assert.Equal(ProposalResult.MemberNotCaughtUp, core.Change(Group([1, 2, 3, 4])).Proposal);
        core.AcknowledgeAll(4);
        Assert.Equal(ProposalResult.Accepted, core.Change(Group([1, 2, 3, 4])).Proposal);
    }

    // Thesis §4.3: entries are replicated to all servers in both configurations, and agreement requires separate
    // majorities from both.
    [Theory]
    [InlineData(2, 3, 4)]
    [InlineData(4, 4, 2)]
    public void Both_majorities_must_have_an_entry_while_voters_change(int one, int other, int last)
    {
        SingleCore core = LeaderWithLearner();

        RaftOutput output = core.Change(Group([1, 4]));
        Assert.Equal(new Membership(Group([1, 4]).Members, Group([1, 2, 3], 4).Members), output.Membership);
        Assert.Equal([2, 3, 4], output.Sent.OfType<AppendEntries>().Select(append => append.To.Value));

        core.AcknowledgeAll(one, other);
        Assert.Equal(new LogIndex(2), core.Status.CommitIndex);
        core.Receive(Acknowledge(last, term: 1, match: 3));
        Assert.Equal(new LogIndex(3), core.Status.CommitIndex);
    }

    // The same sentence, for elections.
    [Fact]
    public void Both_majorities_must_vote_while_voters_change()
    {
        SingleCore core = Follower(log: [1], term: 1);
        core.Receive(AppendMembership(Id(1, 1), new Membership(Group([4, 5, 6]).Members, Group([1, 2, 3]).Members)));
        core.Persist();
        core.WaitForDeadline();
        Grant(isPreVote: true);
        core.Persist();
        Assert.Equal((RaftRole.Candidate, new Term(2)), (core.Status.Role, core.Term));

        Grant(isPreVote: false);
        Assert.Equal(RaftRole.Leader, core.Status.Role);

        void Grant(bool isPreVote)
        {
            RaftRole before = core.Status.Role;
            long term = isPreVote ? core.Term.Value + 1 : core.Term.Value;
            core.Receive(VoteReply(2, term, isPreVote: isPreVote));
            core.Receive(VoteReply(3, term, isPreVote: isPreVote));
            core.Receive(VoteReply(4, term, isPreVote: isPreVote));
            Assert.Equal(before, core.Status.Role);
            core.Receive(VoteReply(5, term, isPreVote: isPreVote));
        }
    }

    // Thesis §4.3: once the joint configuration is committed, the leader creates the entry of the new one.
    [Fact]
    public void A_leader_completes_the_change_by_itself()
    {
        SingleCore core = LeaderWithLearner();
        core.Change(Group([1, 2, 4]));

        RaftOutput output = core.AcknowledgeAll(2);

        Assert.Equal(Group([1, 2, 4]), output.Membership);
        Assert.Equal((new LogIndex(3), new LogIndex(4)), (core.Status.CommitIndex, core.Status.MembershipIndex));
        Assert.Contains(output.Sent, message => message is AppendEntries { To.Value: 3, LastIndex.Value: 4 });
    }

    // The same sentence: a leader that finds a change half done knows it committed once its own first entry is.
    [Fact]
    public void A_new_leader_completes_a_change_that_it_finds()
    {
        Membership joint = new(Group([1, 2]).Members, Group([1, 2, 3]).Members);
        SingleCore core = Follower(NewConfig(3), new RaftRecovery
        {
            HardState = new HardState(new Term(1), NodeId.None),
            Entries = [Header(1), new EntryHeader(new Term(1), EntryKind.Membership, 0, joint)],
        });
        core.Stand();
        core.Persist();
        core.Receive(VoteReply(2, term: 2));
        Assert.Equal((RaftRole.Leader, joint), (core.Status.Role, core.Status.Membership));

        core.AcknowledgeAll(2);

        Assert.Equal(Group([1, 2]), core.Status.Membership);
    }

    private static SingleCore Joiner() => Follower(
        new RaftConfig { NodeId = new NodeId(1), Founders = Membership.None, Seed = 1 }, new RaftRecovery());
}
