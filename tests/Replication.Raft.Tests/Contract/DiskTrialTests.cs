using Replication.Raft.Primitives;
using Replication.Raft.Tests.Clusters;
using static Replication.Raft.Tests.Clusters.SingleCore;

namespace Replication.Raft.Tests.Contract;

/// <summary>A leader whose disk hangs gives way to a voter whose disk is shown to do better, and to nobody
/// else.</summary>
public class DiskTrialTests
{
    private static readonly LogIndex NoOp = new(2);

    [Fact]
    public void It_gives_way_an_election_timeout_after_a_voter_had_its_no_op_and_again_if_that_fails()
    {
        SingleCore core = Hung();
        Assert.Empty(Asked(core, 2_000));

        core.Receive(Acknowledge(3, term: 1, match: NoOp.Value));
        Assert.Empty(Asked(core, 550));
        Assert.Equal([new NodeId(3)], Asked(core, 50));
        Assert.Empty(Asked(core, 1_150));
        Assert.True(core.Status.TransferTarget.IsNone);
        Assert.Equal([new NodeId(3)], Asked(core, 50));
    }

    [Fact]
    public void It_stays_if_its_own_disk_comes_back_about_when_the_others_do()
    {
        SingleCore core = Hung();
        core.Receive(Acknowledge(3, term: 1, match: NoOp.Value));
        Assert.Empty(Asked(core, 550));
        core.Persist();
        Assert.Empty(Asked(core, 5_000));
    }

    [Fact]
    public void A_trial_of_an_earlier_term_does_not_cost_it_a_later_one()
    {
        SingleCore core = Hung();
        core.Receive(Acknowledge(3, term: 1, match: NoOp.Value));
        core.Receive(Beat(3, term: 2));
        core.Persist();
        core.Wait(600);
        core.Win();

        core.Tick();
        Assert.Equal(RaftRole.Leader, core.Status.Role);
        Assert.True(core.Status.TransferTarget.IsNone);
    }

    [Fact]
    public void What_a_voter_wrote_before_the_hang_shows_nothing()
    {
        SingleCore core = SettledLeader();
        core.Propose();
        core.Step(DiskHung.Instance);
        core.Receive(Acknowledge(3, term: 1, match: 2));
        Assert.Empty(Asked(core, 5_000));
    }

    [Fact]
    public void What_a_learner_writes_shows_nothing()
    {
        SingleCore core = LeaderWithLearner();
        core.Step(DiskHung.Instance);
        core.Receive(Acknowledge(4, term: 1, match: core.Status.LastLogId.Index.Value));
        Asked(core, 1_000);
        Assert.True(core.Status.TransferTarget.IsNone);
    }

    [Fact]
    public void A_hang_costs_one_entry_however_long_it_lasts()
    {
        SingleCore core = Hung();
        core.Step(DiskHung.Instance);
        Assert.Equal(NoOp, core.Status.LastLogId.Index);

        core.Persist();
        core.Step(DiskHung.Instance);
        Assert.Equal(NoOp.Next(), core.Status.LastLogId.Index);
    }

    [Fact]
    public void Nothing_is_written_by_a_follower_by_the_only_voter_or_during_a_hand_over()
    {
        SingleCore leaving = SettledLeader();
        leaving.Step(new TransferLeadership(new NodeId(2)));
        foreach (SingleCore core in (SingleCore[])[Follower(log: [1]), SettledLeader(voters: 1), leaving])
        {
            Assert.False(core.Step(DiskHung.Instance).HasSomethingToPersist);
        }
    }

    private static SingleCore Hung()
    {
        SingleCore core = SettledLeader();
        Assert.Equal(2, core.Step(DiskHung.Instance).Sent.OfType<AppendEntries>().Count());
        return core;
    }

    // Both followers answer each heartbeat meanwhile.
    private static List<NodeId> Asked(SingleCore core, int milliseconds)
    {
        List<NodeId> asked = [];
        for (int passed = 0; passed < milliseconds; passed += 50)
        {
            asked.AddRange(core.Wait(50).Sent.OfType<TimeoutNow>().Select(request => request.To));
            core.Receive(BeatReply(2, term: 1, round: 1));
            core.Receive(BeatReply(3, term: 1, round: 1));
        }

        Assert.Equal(RaftRole.Leader, core.Status.Role);
        return asked;
    }
}
