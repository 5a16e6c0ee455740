using System.Text;
using Replication.Groups.Proposals;
using Replication.Hosting;
using Replication.Primitives;
using Replication.Raft.Primitives;
using Replication.Sessions;
using Replication.StateMachines;

namespace Replication.Tests.Groups;

public sealed class ResendTests
{
    private readonly SteppedCluster _cluster = new(sessions: new() { MinRecentBytes = 128 });
    private readonly SteppedNode _leader;
    private readonly SteppedNode _follower;

    public ResendTests()
    {
        (_leader, _follower) = (_cluster.ElectLeader(), _cluster.Follower);
        _cluster.RunFor(0.2);
        SetHistory(7);
    }

    private SteppedNode Third => _cluster.Nodes.Single(node => node != _leader && node != _follower);

    [Fact]
    public void Writes_execute_once_and_in_order_when_the_leader_dies()
    {
        Write executed = Losing<ForwardedProposalReply>("a");
        Write[] lost = [Losing<ForwardedProposal>("b"), Losing<ForwardedProposal>("c")];
        _follower.IsDialing = true;
        Write queued = Start("d");
        _cluster.RunFor(0.01);

        _cluster.Kill(_leader);
        _follower.IsDialing = false;

        Assert.Equal(["a@1", "b@2", "c@3", "d@4"], ((Write[])[executed, .. lost, queued]).Select(TextOf));
        Assert.Equal(["a", "b", "c", "d"], _cluster.Leader.Machine.Commands);
        Assert.Equal(_leader.Machine.Contexts[0], new(End(executed).Id, End(executed).Timestamp));
    }

    [Fact]
    public void A_deposed_leader_resends_its_overwritten_entries_in_order()
    {
        _cluster.Isolate(_leader);
        Write[] writes = [Start("a", _leader), Start("b", _leader), Start("c", _leader)];
        _cluster.RunFor(3);
        _cluster.Heal();

        Assert.Equal(["a@1", "b@2", "c@3"], writes.Select(TextOf));
    }

    [Fact]
    public void Only_a_caller_that_can_try_another_node_is_rejected_early()
    {
        _cluster.Isolate(_follower);
        _cluster.RunFor(3);
        (Write embedded, Write remote) = (Start("a"), Start("b", stamp: WriteStamp.Unstamped));

        _cluster.RunFor(1.6);
        Assert.Equal(RejectReason.NotLeader, remote.Result?.Reason);
        _cluster.RunFor(5);
        _cluster.Heal();
        Assert.Equal("a@1", TextOf(embedded));
    }

    [Fact]
    public void A_read_outlasts_a_long_election()
    {
        _cluster.Kill(_leader);
        _cluster.Isolate(_follower);
        TestRead read = _follower.Read();
        _cluster.RunFor(2.5);
        _cluster.Heal();

        Assert.True(_cluster.RunUntil(() => read.Position is not null));
    }

    [Fact]
    public void All_attempts_share_one_timeout_and_end_as_indeterminate()
    {
        Instant began = _cluster.Now;
        Write write = Losing<ForwardedProposalReply>("a");
        _cluster.RunFor(4);
        _cluster.Isolate(_follower);

        Assert.Equal(WriteOutcome.Indeterminate, End(write).Outcome);
        Assert.Equal(10, (_cluster.Now - began).TotalSeconds, tolerance: 0.01);
    }

    [Fact]
    public void A_failing_node_does_not_refuse_a_write_that_may_have_executed()
    {
        Write write = Losing<ForwardedProposalReply>("a");
        _follower.Executor.Fail(new IOException());

        Assert.Equal(WriteOutcome.Indeterminate, write.Result?.Outcome);
    }

    [Fact]
    public void Nothing_is_resent_into_another_history()
    {
        Write write = Losing<ForwardedProposal>("a");
        SetHistory(8);
        _cluster.Disconnected(_follower.Id);

        Assert.Equal((WriteOutcome.Indeterminate, RejectReason.None), (End(write).Outcome, End(write).Reason));
        Assert.Empty(_leader.Machine.Commands);
    }

    [Theory]
    [InlineData(8, false, WriteOutcome.Rejected)]
    [InlineData(8, true, WriteOutcome.Indeterminate)]
    [InlineData(0, false, WriteOutcome.Rejected)]
    [InlineData(0, true, WriteOutcome.Indeterminate)]
    public void Only_a_first_attempt_is_rejected_for_its_stamp(long history, bool isResent, WriteOutcome outcome)
    {
        SetHistory(history);

        Assert.Equal(outcome, End(Start("a", stamp: new(1, 1, new(7, 0)) { IsResent = isResent })).Outcome);
        Assert.Empty(_leader.Machine.Commands);
    }

    [Fact]
    public void Before_the_gate_a_write_is_neither_stamped_nor_resent()
    {
        SetHistory(0);
        Write write = Losing<ForwardedProposalReply>("a");
        _cluster.Kill(_leader);

        Assert.Equal(WriteOutcome.Indeterminate, End(write).Outcome);
        Assert.Equal(CommandEnvelope.Format, write.Entry.Span[0]);
    }

    [Fact]
    public void A_repeated_result_waits_for_the_requested_copies()
    {
        _cluster.Isolate(Third);
        Write write = Start("a", rule: CopyRules.AllVoters);
        _cluster.RunFor(0.1);
        _cluster.Disconnected(_follower.Id);
        _cluster.RunFor(2);
        Assert.True(write is { Result: null, Attempt.IsResent: true });

        _cluster.Heal();
        Assert.Equal(("a@1", 3), (TextOf(write), End(write).DataCopies));
    }

    [Fact]
    public void An_idle_group_frees_old_records_and_then_stays_idle()
    {
        WriteStamp stamp = new(1, 1, _follower.Group.Proposals.Stamper.Basis);
        End(Start("a", stamp: stamp));
        End(Enumerable.Range(0, 50).Select(_ => Start("b")).ToArray()[^1]);
        _cluster.RunFor(14);
        Assert.NotEqual(0, _follower.Executor.Turn.Memory.RecentWrites.Bytes);
        Assert.Equal("a@1", TextOf(Start("a", stamp: stamp with { IsResent = true })));

        _cluster.RunFor(20);
        Assert.All(_cluster.Nodes, node => Assert.Equal(0, node.Executor.Turn.Memory.RecentWrites.Bytes));
        Assert.Equal(WriteStamp.Refused, End(Start("a", stamp: stamp with { IsResent = true })).Reason);
        LogId last = _leader.Status.AppliedId;
        _cluster.RunFor(20);
        Assert.Equal(last, _leader.Status.AppliedId);

        // The node renews the old basis of a first attempt, so it can still resend that.
        Write late = Losing<ForwardedProposal>("c", stamp with { Sequence = 2 });
        _cluster.Disconnected(_follower.Id);
        Assert.Equal("c@52", TextOf(late));
    }

    [Theory]
    [InlineData(1500, 1.0)]
    [InlineData(3000, 0.1)]
    public void Records_expire_early_when_many_groups_exceed_the_budget(int bytesPerGroup, double seconds)
    {
        foreach (ref long counted in new long[1000].AsSpan())
        {
            _leader.Executor.Turn.Memory.RecentWrites.Update(ref counted, bytesPerGroup);
        }

        Write write = Losing<ForwardedProposalReply>("a");
        End(Enumerable.Range(0, 50).Select(_ => Start("b")).ToArray()[^1]);
        _cluster.RunFor(seconds * 0.7);
        Assert.NotEqual(0, _follower.Executor.Turn.Memory.RecentWrites.Bytes);

        _cluster.RunFor(seconds * 3);
        Assert.Equal(0, _follower.Executor.Turn.Memory.RecentWrites.Bytes);
        _cluster.Disconnected(_follower.Id);
        Assert.Equal(WriteOutcome.Indeterminate, End(write).Outcome);
        Assert.Single(_leader.Machine.Commands, "a");
    }

    [Fact]
    public void A_stopping_node_ends_the_writes_that_wait_for_a_leader()
    {
        Write sent = Losing<ForwardedProposalReply>("a");
        _cluster.Isolate(_follower);
        _cluster.RunFor(3);
        Write queued = Start("b");
        _cluster.RunFor(0.1);

        _follower.Executor.BeginStop();
        _cluster.RunFor(1);

        Assert.Equal(WriteOutcome.Indeterminate, sent.Result?.Outcome);
        Assert.Equal(RejectReason.Stopping, queued.Result?.Reason);
    }

    private void SetHistory(long history)
    {
        foreach (SteppedNode node in _cluster.Nodes)
        {
            node.Machine.AppliedHistory = history;
        }
    }

    private Write Start(string text, SteppedNode? node = null, WriteStamp? stamp = null, CopyRule? rule = null)
    {
        node ??= _follower;
        byte[] payload = [.. CommandEnvelope.Plain, .. Encoding.UTF8.GetBytes(text)];
        Write write = new() { Group = node.Group, Payload = payload, Acknowledgement = rule };
        write.BeginWrite(stamp);
        node.Post(write);
        return write;
    }

    private Write Losing<TMessage>(string text, WriteStamp? stamp = null)
    {
        _cluster.Loses = (_, _, message) => message is TMessage;
        Write write = Start(text, stamp: stamp);
        _cluster.RunFor(0.1);
        _cluster.Loses = (_, _, _) => false;
        Assert.Null(write.Result);
        return write;
    }

    private ProposalCompletion End(Write write)
    {
        Assert.True(_cluster.RunUntil(() => write.Result is not null));
        return write.Result!.Value;
    }

    private string TextOf(Write write) => Encoding.UTF8.GetString(CommandResult.Read(End(write)).Body.Span);

    private sealed class Write : CallerProposal
    {
        public ProposalCompletion? Result { get; private set; }

        public override bool TryTake() => true;

        public override void Expire(LogId id) => End(new() { Outcome = WriteOutcome.Indeterminate });

        protected override void End(in ProposalCompletion completion) => Result ??= completion;

        protected override void Fail(Exception error) => throw error;
    }
}
