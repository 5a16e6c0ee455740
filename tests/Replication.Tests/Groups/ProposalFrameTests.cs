using System.Text;
using Replication.Groups.Shell;
using Replication.Hosting;
using Replication.Sessions;
using Replication.StateMachines;

namespace Replication.Tests.Groups;

public sealed class ProposalFrameTests
{
    private readonly SteppedCluster _cluster = new(sessions: new());
    private readonly SteppedNode _leader;

    // The buffer has room for only some of the payloads.
    private readonly ProposalFrame _frame = new(capacity: 1, capacityBytes: 16);

    public ProposalFrameTests()
    {
        _leader = _cluster.ElectLeader();
        _cluster.RunFor(0.2);
        foreach (SteppedNode node in _cluster.Nodes)
        {
            node.Machine.AppliedHistory = 7;
        }

        Add("first");
        Add("second");
    }

    private IEnumerable<WriteOutcome> Outcomes =>
        Enumerable.Range(0, _frame.Count).Select(i => _frame.CompletionOf(i).Outcome);

    [Fact]
    public void A_refused_stamp_affects_only_its_own_write()
    {
        Add("refused", new(Writer: 1, Sequence: 1, new(History: 8, Position: 1)));
        Add("last");

        Finish(Post(_leader));

        const WriteOutcome Done = WriteOutcome.Committed;
        Assert.Equal([Done, Done, WriteOutcome.Rejected, Done], Outcomes);
        Assert.Equal(["first", "second", "last"], _leader.Machine.Commands);
    }

    [Fact]
    public void Forwarded_writes_execute_once_when_the_leader_dies()
    {
        _cluster.Loses = (_, _, message) => message is ForwardedProposalReply;
        Task ended = Post(_cluster.Follower);
        _cluster.RunFor(0.1);
        _cluster.Kill(_leader);
        _cluster.Loses = (_, _, _) => false;

        Finish(ended);

        Assert.Equal(["first", "second"], _cluster.Leader.Machine.Commands);
        Assert.Equal("second@2", Encoding.UTF8.GetString(CommandResult.Read(_frame.CompletionOf(1)).Body.Span));
    }

    [Fact]
    public void A_deadline_withdraws_waiting_writes()
    {
        Assert.True(Post(_leader, new CancellationToken(canceled: true)).IsCompleted);
        _cluster.RunFor(1);

        Assert.IsType<OperationCanceledException>(_frame.ErrorOf(1));
        Assert.Empty(_leader.Machine.Commands);
    }

    [Fact]
    public void A_deadline_makes_writes_in_flight_indeterminate()
    {
        using CancellationTokenSource deadline = new();
        _leader.FlushTime = TimeSpan.FromMilliseconds(200);
        Task ended = Post(_leader, deadline.Token);
        _cluster.RunFor(0.1);

        deadline.Cancel();

        Assert.True(ended.IsCompleted);
        _cluster.RunFor(1);
        Assert.Equal([WriteOutcome.Indeterminate, WriteOutcome.Indeterminate], Outcomes);
        Assert.Equal(["first", "second"], _leader.Machine.Commands);
    }

    [Fact]
    public void A_stopped_host_does_not_reject_a_resent_write()
    {
        Add("resent", new(Writer: 1, Sequence: 1, new(History: 7, Position: 1)) { IsResent = true });
        Task ended = _frame.BeginAsync(_leader.Group, call => call.Publish(runsAtOnce: true), default);

        _frame.Refuse(new ObjectDisposedException("host"));

        Assert.True(ended.IsCompleted);
        Assert.IsType<ObjectDisposedException>(_frame.ErrorOf(0));
        Assert.Equal(WriteOutcome.Indeterminate, _frame.CompletionOf(2).Outcome);
    }

    private void Add(string text, WriteStamp? stamp = null) =>
        _frame.Add([.. CommandEnvelope.Plain, .. Encoding.UTF8.GetBytes(text)], stamp);

    private Task Post(SteppedNode node, CancellationToken token = default)
    {
        Task ended = _frame.BeginAsync(node.Group, call => call.Publish(runsAtOnce: true), token);
        node.Post(_frame);
        return ended;
    }

    private void Finish(Task ended) => Assert.True(_cluster.RunUntil(() => ended.IsCompleted));
}
