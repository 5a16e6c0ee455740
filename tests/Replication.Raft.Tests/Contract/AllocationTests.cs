using Replication.Raft.Inputs;
using Replication.Raft.Messages;
using Replication.Raft.Primitives;
using Replication.Raft.Tests.Clusters;
using static Replication.Raft.Tests.Clusters.SingleCore;

namespace Replication.Raft.Tests.Contract;

/// <summary>In the steady state a step allocates the messages that it sends, and nothing else.</summary>
public sealed class AllocationTests
{
    private const int Rounds = 2_000;
    private int _steps;
    private int _stepsWithMore;
    private int _messages;

    [Fact]
    public void A_leader_that_replicates_commits_and_confirms_reads()
    {
        SingleCore core = SettledLeader();
        Propose propose = new() { Entries = new EntryHeader[] { new(default, EntryKind.Command, 100) } };

        for (int round = 1; round <= Rounds; round++)
        {
            Step(core, new Persisted(Step(core, propose).PersistSequence));
            long last = core.Status.LastLogId.Index.Value;
            Step(core, new MessageReceived(Acknowledge(2, core.Term.Value, last)));
            Step(core, new MessageReceived(Acknowledge(3, core.Term.Value, last)));
            long asked = Step(core, new ReadRequested(round)).Messages.OfType<Heartbeat>().First().Round;
            Assert.True(Step(core, new MessageReceived(BeatReply(2, core.Term.Value, asked))).Reads[0].Confirmed);
            Assert.Equal(last, core.Status.CommitIndex.Value);
        }

        AssertOnlyMessages();
    }

    [Fact]
    public void A_follower_that_appends_and_answers_heartbeats()
    {
        SingleCore core = Follower(log: [1], term: 1);

        for (int round = 1; round <= Rounds; round++)
        {
            RaftOutput output = Step(core, new MessageReceived(Append(2, 1, Id(1, round), [1], commit: round)));
            Step(core, new Persisted(output.PersistSequence));
            Step(core, new MessageReceived(Beat(2, 1, commit: round + 1, round)));
            Assert.Equal(round + 1, core.Status.CommitIndex.Value);
        }

        AssertOnlyMessages();
    }

    // A copy takes as much as the message did.
    private static long BytesOf(RaftMessage message)
    {
        long before = GC.GetAllocatedBytesForCurrentThread();
        GC.KeepAlive(message with { });
        return GC.GetAllocatedBytesForCurrentThread() - before;
    }

    private RaftOutput Step(SingleCore core, RaftInput input)
    {
        long before = GC.GetAllocatedBytesForCurrentThread();
        RaftOutput output = core.Step(input);
        long allocated = GC.GetAllocatedBytesForCurrentThread() - before;
        RaftMessage[] sent = [.. output.Messages, .. output.MessagesAfterPersist];
        _steps++;
        _stepsWithMore += allocated > sent.Sum(BytesOf) ? 1 : 0;
        _messages += sent.Length;
        return output;
    }

    // Rings grow to their size, and a collection that another test causes is counted to whoever runs.
    private void AssertOnlyMessages()
    {
        Assert.InRange(_messages, 2 * Rounds, int.MaxValue);
        Assert.InRange(_stepsWithMore, 0, _steps / 100);
    }
}
