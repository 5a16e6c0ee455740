using Replication.Raft.Primitives;
using Replication.Raft.Tests.Clusters;
using static Replication.Raft.Tests.Clusters.SingleCore;

namespace Replication.Raft.Tests.Contract;

/// <summary>What the driver may give, and what it may count on.</summary>
public class InputTests
{
    [Fact]
    public void Inputs_that_break_their_contract_change_nothing()
    {
        SingleCore core = SettledLeader();
        RaftStatus before = core.Status;

        Assert.Throws<ArgumentNullException>(() => core.Step(null!));
        Assert.Throws<ArgumentException>(() => core.Propose(count: 0));
        Assert.Throws<ArgumentException>(() => core.Propose(sizeBytes: -1));
        Assert.Throws<ArgumentException>(() => core.Step(new Persisted(99)));
        Assert.Throws<ArgumentException>(() => core.Step(new Persisted(0)));
        Assert.Throws<ArgumentException>(() => core.Step(new ChangeMembership(Membership.None)));
        Assert.Throws<ArgumentException>(() => core.Step(new SnapshotInstalled(Id(9, 9), Membership.None)));
        Assert.Throws<ArgumentException>(() => core.Step(new Compacted(new LogIndex(2))));
        Assert.Throws<ArgumentException>(() => core.Receive(Beat(2, 1) with { To = new NodeId(3) }));
        Assert.Throws<ArgumentOutOfRangeException>(() => core.Core.Step(TimePassed.Instance, new Instant(0)));

        Assert.Equal(before, core.Status);
        Assert.Equal(ProposalResult.Accepted, core.Propose().Proposal);
    }

    // It may have been taken in by entries that this node lacks; the answers of a stranger count for nothing.
    [Fact]
    public void A_stranger_may_stand_but_has_no_vote()
    {
        SingleCore core = Follower();
        RaftOutput output = core.Receive(VoteRequest(from: 9, term: 5, Id(4, 4)));
        Assert.True(Assert.IsType<RequestVoteReply>(Assert.Single(output.SentAfterPersist)).Granted);

        SingleCore candidate = Candidate();
        candidate.Receive(VoteReply(from: 9, candidate.Term.Value));
        Assert.Equal(RaftRole.Candidate, candidate.Status.Role);
        candidate.Receive(VoteReply(from: 2, candidate.Term.Value));
        Assert.Equal(RaftRole.Leader, candidate.Status.Role);
    }

    [Fact]
    public void The_output_is_one_object_and_each_step_starts_it_anew()
    {
        SingleCore core = SettledLeader();
        RaftOutput first = core.Propose();
        Assert.NotEmpty(first.Sent);

        RaftOutput second = core.Tick();

        Assert.Same(first, second);
        Assert.Empty(second.Sent);
        Assert.False(second.HasSomethingToPersist);
        Assert.Equal(ProposalResult.None, second.Proposal);
        Assert.Equal(LogIndex.Zero, second.AppendLast);
    }

    [Fact]
    public void The_sequence_rises_with_outputs_that_persist_and_with_no_others()
    {
        SingleCore core = SettledLeader();
        long before = core.Tick().PersistSequence;

        Assert.Equal(before + 1, core.Propose().PersistSequence);
        Assert.Equal(before + 1, core.Tick().PersistSequence);
        Assert.Equal(before + 2, core.Propose().PersistSequence);
    }

    [Fact]
    public void A_deadline_that_passed_is_followed_by_a_later_one()
    {
        SingleCore core = SettledLeader();
        for (int step = 0; step < 50; step++)
        {
            RaftOutput output = core.WaitForDeadline();
            Assert.True(output.NextDeadline > core.Now);
        }
    }

    [Fact]
    public void Equal_starts_and_inputs_give_equal_outputs()
    {
        Assert.Equal(Trace(seed: 5), Trace(seed: 5));
        Assert.NotEqual(Trace(seed: 5), Trace(seed: 6));
    }

    [Fact]
    public void A_message_takes_only_the_entries_that_it_names_also_after_later_steps()
    {
        SingleCore core = SettledLeader();
        OutgoingMessage whole = core.Propose(count: 2).Messages[0];
        core.Propose();
        OutgoingMessage loose = LeaderWithForgottenSizes(entries: 6).Receive(Acknowledge(2, term: 1, match: 1))
            .Messages.Single(message => message.NamesEntries);

        Assert.Equal(3, whole.WithEntries(new EntryHeader[2]).LastIndex.Value);
        Assert.Equal(2, loose.WithEntries(new EntryHeader[1]).LastIndex.Value);
        Assert.Throws<ArgumentException>(() => whole.WithEntries(new EntryHeader[1]));
        Assert.Throws<ArgumentException>(() => loose.WithEntries(new EntryHeader[6]));
        Assert.Throws<ArgumentException>(() => loose.WithEntries(default));
        Assert.Throws<InvalidOperationException>(() => default(OutgoingMessage).ToMessage());
    }

    [Fact]
    public void A_driver_that_shortens_a_message_is_sent_the_rest()
    {
        SingleCore core = LeaderWithForgottenSizes(entries: 6);

        AppendEntries named = core.Receive(Acknowledge(2, term: 1, match: 1)).Sent.OfType<AppendEntries>().Single();
        Assert.True(named.MayShorten);
        Assert.Equal((2, 6), (named.FirstIndex.Value, named.LastIndex.Value));

        RaftOutput output = core.Step(new EntriesSent(new NodeId(2), new LogIndex(3)));
        AppendEntries rest = output.Sent.OfType<AppendEntries>().Single();
        Assert.Equal((4, 6), (rest.FirstIndex.Value, rest.LastIndex.Value));
        Assert.Equal(new LogIndex(7), core.Core.Peers[0].NextIndex);
    }

    [Fact]
    public void A_driver_that_shortens_nothing_need_say_nothing()
    {
        SingleCore core = LeaderWithForgottenSizes(entries: 6);
        core.Receive(Acknowledge(2, term: 1, match: 1));

        core.Receive(Acknowledge(2, term: 1, match: 6));

        Assert.Equal(new LogIndex(8), core.Core.Peers[0].NextIndex);
    }

    private static SingleCore LeaderWithForgottenSizes(int entries)
    {
        RaftConfig config = NewConfig(voters: 2);
        SingleCore core = Follower(
            new RaftConfig { NodeId = config.NodeId, Founders = config.Founders, Seed = 1, EntrySizesMax = 1 },
            new RaftRecovery());
        core.Stand();
        core.Persist();
        core.Receive(VoteReply(2, term: 1));
        core.Persist();
        core.Propose(entries);
        core.Persist();
        return core;
    }

    private static List<string> Trace(ulong seed)
    {
        SingleCore core = Follower(voters: 3, seed: seed);
        List<string> trace = [];
        for (int step = 0; step < 20; step++)
        {
            RaftOutput output = core.WaitForDeadline();
            trace.Add($"{output.NextDeadline} {core.Status} {string.Join(';', output.Sent)}");
        }

        return trace;
    }
}
