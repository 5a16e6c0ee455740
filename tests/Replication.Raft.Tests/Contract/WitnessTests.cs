using Replication.Raft.Primitives;
using Replication.Raft.Tests.Clusters;
using static Replication.Raft.Tests.Clusters.SingleCore;

namespace Replication.Raft.Tests.Contract;

/// <summary>A witness votes and holds no data. It must never have what no node with data has, nor what the one that
/// would take over lacks: both would leave the group without a leader.</summary>
public class WitnessTests
{
    private static readonly RaftMember Witness = new(new NodeId(3), Role: MemberRole.Witness);
    private static readonly Membership TwoAndOne = new([.. Group([1, 2]).Members, Witness]);
    private static readonly Membership WitnessAndTwo =
        new([Witness with { Id = new NodeId(1) }, .. Group([2, 3]).Members]);

    [Fact]
    public void It_is_sent_an_entry_when_the_leader_and_the_other_voter_have_it()
    {
        SingleCore core = SettledLeader(Config(TwoAndOne));

        Assert.Empty(EntriesTo(3, core.Propose()));
        Assert.Empty(EntriesTo(3, core.Persist()));
        RaftOutput output = core.Receive(Acknowledge(2, term: 1, match: 2));

        Assert.Equal([(2, true)], EntriesTo(3, output));
        Assert.Equal(new LogIndex(2), core.Status.CommitIndex);
    }

    [Fact]
    public void It_stands_in_for_a_voter_that_answers_no_more()
    {
        SingleCore core = SettledLeader(Config(TwoAndOne));
        core.Propose();
        core.Persist();
        Assert.Equal(new LogIndex(1), core.Status.CommitIndex);

        Assert.Empty(EntriesTo(3, Beat(core, 590)));
        RaftOutput output = Beat(core, 20);
        Assert.Equal([(2, true)], EntriesTo(3, output));
        core.Receive(Acknowledge(3, term: 1, match: 2));
        Assert.Equal(new LogIndex(2), core.Status.CommitIndex);

        // From here on nothing waits for the one that is away, until it has caught up.
        core.Propose();
        Assert.Equal([(3, true)], EntriesTo(3, core.Persist()));
    }

    [Fact]
    public void It_does_not_wait_for_a_voter_that_answers_and_writes_nothing()
    {
        SingleCore core = SettledLeader(Config(TwoAndOne));
        core.Propose();
        core.Persist();
        for (int beat = 0; beat < 11; beat++)
        {
            core.Wait(50);
            core.Receive(BeatReply(2, term: 1, round: 1));
            Assert.Empty(EntriesTo(3, core.Receive(BeatReply(3, term: 1, round: 1))));
        }

        core.Wait(51);
        core.Receive(BeatReply(2, term: 1, round: 1));

        Assert.Equal([(2, true)], EntriesTo(3, core.Receive(BeatReply(3, term: 1, round: 1))));
    }

    [Theory]
    [InlineData(2, false)]
    [InlineData(5, true)]
    public void It_waits_for_a_voter_that_is_back_only_when_few_bytes_are_left_to_bring(int match, bool waits)
    {
        SingleCore core = SettledLeader(Config(TwoAndOne));
        core.Propose(count: 20, sizeBytes: 1 << 20);
        core.Persist();
        Assert.Empty(EntriesTo(3, Beat(core, 590)));
        Beat(core, 20);
        core.Receive(Acknowledge(3, term: 1, match: 21));
        Assert.Equal(new LogIndex(21), core.Status.CommitIndex);

        core.Receive(Acknowledge(2, term: 1, match));
        core.Propose();

        Assert.Equal(waits, !EntriesTo(3, core.Persist()).Any());
    }

    // Simulation: profile mixed, seed 1813487.
    [Fact]
    public void It_waits_for_a_voter_that_is_back_and_had_everything()
    {
        SingleCore core = SettledLeader(Config(TwoAndOne));
        for (int beat = 0; beat < 13; beat++)
        {
            core.Wait(50);
            core.Receive(BeatReply(2, term: 1, round: 1));
            core.Receive(BeatReply(3, term: 1, round: 1));
        }

        core.Step(new PeerDisconnected(new NodeId(2)));
        core.Receive(BeatReply(2, term: 1, round: 1));
        core.Propose();

        Assert.Empty(EntriesTo(3, core.Persist()));
        Assert.Equal([(2, true)], EntriesTo(3, core.Receive(Acknowledge(2, term: 1, match: 2))));
    }

    [Fact]
    public void A_new_voter_has_the_change_that_makes_it_one_before_a_witness()
    {
        SingleCore core = SettledLeader(Config(TwoAndOne));
        core.Change(new Membership([.. TwoAndOne.Members, new(new NodeId(4), Role: MemberRole.Learner)]));
        core.AcknowledgeAll(2, 4, 3);
        Assert.Equal(
            ProposalResult.Accepted, core.Change(new Membership([.. TwoAndOne.Members, new(new NodeId(4))])).Proposal);
        core.Persist();

        Assert.Empty(EntriesTo(3, core.Receive(Acknowledge(2, term: 1, match: 3))));
        Assert.Equal([(3, true)], EntriesTo(3, core.Receive(Acknowledge(4, term: 1, match: 3))));
    }

    // Found by a random schedule: the only voter left lacked what the witness had, and nobody could ever lead.
    [Fact]
    public void A_leader_on_its_way_out_sends_it_only_what_a_voter_that_stays_has()
    {
        SingleCore core = SettledLeader(Config(TwoAndOne));
        core.Change(new Membership([.. TwoAndOne.Members.Skip(1)]));
        core.AcknowledgeAll(2, 3);
        Assert.False(core.Status.Membership.MayLead(new NodeId(1)));
        core.Propose(count: 2);
        core.Persist();

        Assert.Empty(EntriesTo(3, Beat(core, 700)));
        Assert.Equal([(3, true)], EntriesTo(3, core.Receive(Acknowledge(2, term: 1, match: 3))));
        Assert.Empty(EntriesTo(3, Beat(core, 700)));
        Assert.Equal(RaftRole.Leader, core.Status.Role);
    }

    [Fact]
    public void It_never_stands_for_election_or_gets_the_lead()
    {
        SingleCore witness = Follower(Config(WitnessAndTwo), new RaftRecovery());
        Assert.Empty(witness.WaitForDeadline().Sent);
        Assert.Equal(RaftRole.Follower, witness.Status.Role);
        witness.Receive(new TimeoutNow { From = new NodeId(2), To = new NodeId(1), Term = new Term(0) });
        Assert.Equal(RaftRole.Follower, witness.Status.Role);

        SingleCore leader = SettledLeader(Config(TwoAndOne));
        leader.Step(new TransferLeadership(new NodeId(3)));
        Assert.Equal(NodeId.None, leader.Status.TransferTarget);
        leader.Step(new TransferLeadership(NodeId.None));
        Assert.Equal(new NodeId(2), leader.Status.TransferTarget);
    }

    [Fact]
    public void Its_log_begins_anew_behind_what_its_leader_has_compacted()
    {
        SingleCore leader = SettledLeader(Config(TwoAndOne));
        leader.Propose(count: 5);
        leader.AcknowledgeAll(2);
        leader.Step(new Compacted(new LogIndex(4)));
        RaftOutput output = leader.Receive(Refuse(3, term: 1, refused: 6, hint: LogId.Zero));
        for (int tries = 0; tries < 3 && Append(output)?.Base is null; tries++)
        {
            output = leader.Receive(Refuse(3, term: 1, refused: Append(output)!.PrevLogId.Index.Value, LogId.Zero));
        }

        Assert.Equal((Id(1, 4), TwoAndOne), (Append(output)!.PrevLogId, Append(output)!.Base));
        Assert.Empty(output.SnapshotsWanted);

        SingleCore witness = Follower(Config(WitnessAndTwo), new RaftRecovery());
        AppendEntries begin = SingleCore.Append(2, term: 1, Id(1, 4), []) with { Base = TwoAndOne };
        RaftOutput begun = witness.Receive(begin);
        Assert.Equal((Id(1, 4), TwoAndOne), (begun.SnapshotId, witness.Status.Membership));
        Assert.Equal(new LogIndex(4), witness.Status.CommitIndex);
        Assert.Contains(begun.SentAfterPersist, message => message is AppendEntriesReply { Success: true });

        // A late copy takes nothing back.
        witness.Persist();
        witness.Receive(SingleCore.Append(2, term: 1, Id(1, 4), [1, 1], commit: 5));
        Assert.Equal(LogId.Zero, witness.Receive(begin).SnapshotId);
        Assert.Equal(new LogIndex(6), witness.Status.LastLogId.Index);

        static AppendEntries? Append(RaftOutput output) =>
            output.Sent.OfType<AppendEntries>().SingleOrDefault(append => append.To.Value == 3);
    }

    [Fact]
    public void It_comes_in_at_once_and_never_becomes_another_member()
    {
        SingleCore core = SettledLeader(voters: 2);
        core.Receive(BeatReply(2, term: 1, round: 1));

        Assert.Equal(ProposalResult.Accepted, core.Change(TwoAndOne).Proposal);
        core.AcknowledgeAll(2);
        core.AcknowledgeAll(2);
        Assert.Equal(TwoAndOne, core.Status.Membership);

        Assert.Equal(ProposalResult.WitnessCantTurn, core.Change(Group([1, 2, 3])).Proposal);
        Assert.Equal(ProposalResult.WitnessCantTurn, core.Change(Group([1, 2], 3)).Proposal);
        Assert.Throws<ArgumentException>(() => new Membership(Group([1, 2, 3]).Members, TwoAndOne.Members));
    }

    private static RaftConfig Config(Membership founders) =>
        new() { NodeId = new NodeId(1), Founders = founders, Seed = 1 };

    // Time passes, and the witness answers.
    private static RaftOutput Beat(SingleCore core, double milliseconds)
    {
        core.Wait(milliseconds);
        return core.Receive(BeatReply(3, term: 1, round: 1));
    }

    private static IEnumerable<(int Last, bool IsForWitness)> EntriesTo(int node, RaftOutput output) => output.Sent
        .OfType<AppendEntries>()
        .Where(append => append.To.Value == node && append.LastIndex > append.PrevLogId.Index)
        .Select(append => ((int)append.LastIndex.Value, append.IsForWitness));
}
