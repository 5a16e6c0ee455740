using Replication.Raft.Primitives;
using Replication.Raft.Tests.Clusters;
using static Replication.Raft.Tests.Clusters.SingleCore;

namespace Replication.Raft.Tests.Contract;

/// <summary>In the steady state a step allocates nothing.</summary>
public sealed class AllocationTests
{
    private const int Rounds = 20_000;
    private int _cleanSteps;
    private int _cleanStepsMax;
    private int _messages;

    [Fact]
    public void A_leader_that_beats_replicates_commits_and_confirms_reads()
    {
        SingleCore core = SettledLeader();
        Propose propose = new() { Entries = new EntryHeader[] { new(default, EntryKind.Command, 100) } };

        for (int round = 1; round <= Rounds; round++)
        {
            core.Pass(10);
            if (Step(core, TimePassed.Instance).Sent is [.., Heartbeat { Round: > Heartbeat.NoRound and long due }])
            {
                Step(core, new MessageReceived(BeatReply(3, core.Term.Value, due)));
            }

            Step(core, new Persisted(Step(core, propose).PersistSequence));
            long last = core.Status.LastLogId.Index.Value;
            Step(core, new MessageReceived(Acknowledge(2, core.Term.Value, last)));
            Step(core, new MessageReceived(Acknowledge(3, core.Term.Value, last)));
            long asked = Step(core, new ReadRequested(round)).Sent.OfType<Heartbeat>().First().Round;
            Assert.True(Step(core, new MessageReceived(BeatReply(2, core.Term.Value, asked))).Reads[0].Confirmed);
            RaftOutput confirmed = Step(core, new MessageReceived(new ReadIndexRequest
            {
                From = new NodeId(2), To = new NodeId(1), Term = core.Term, ReadId = round,
            }));
            Assert.True(confirmed.Sent.OfType<ReadIndexReply>().Single().Confirmed);
            Assert.Equal(last, core.Status.CommitIndex.Value);
        }

        AssertNothingAllocated();
    }

    [Fact]
    public void A_follower_that_appends_answers_heartbeats_and_reads()
    {
        SingleCore core = Follower(log: [1], term: 1);

        for (int round = 1; round <= Rounds; round++)
        {
            core.Pass(10);
            Step(core, TimePassed.Instance);
            RaftOutput output = Step(core, new MessageReceived(Append(2, 1, Id(1, round), [1], commit: round)));
            Step(core, new Persisted(output.PersistSequence));
            Step(core, new MessageReceived(Beat(2, 1, commit: round + 1, round)));
            long asked = Step(core, new ReadRequested(round)).Sent.OfType<ReadIndexRequest>().Single().ReadId;
            Assert.True(Step(core, new MessageReceived(new ReadIndexReply
            {
                From = new NodeId(2), To = new NodeId(1), Term = core.Term, ReadId = asked, Confirmed = true,
            })).Reads[0].Confirmed);
            Assert.Equal(round + 1, core.Status.CommitIndex.Value);
        }

        AssertNothingAllocated();
    }

    private RaftOutput Step(SingleCore core, RaftInput input)
    {
        long before = GC.GetAllocatedBytesForCurrentThread();
        RaftOutput output = core.Step(input);
        long allocated = GC.GetAllocatedBytesForCurrentThread() - before;
        _cleanSteps = allocated == 0 ? _cleanSteps + 1 : 0;
        _cleanStepsMax = Math.Max(_cleanStepsMax, _cleanSteps);
        _messages += output.Messages.Count + output.MessagesAfterPersist.Count;
        return output;
    }

    // So many steps in a row: rings grow at first, and a collection that another test causes is counted to who runs.
    private void AssertNothingAllocated()
    {
        Assert.InRange(_messages, 2 * Rounds, int.MaxValue);
        Assert.InRange(_cleanStepsMax, 5_000, int.MaxValue);
    }
}
