using Replication.Groups;
using Replication.Groups.Proposals;
using Replication.Groups.Shell;
using Replication.Kv.Machine;
using Replication.Tests.StateMachines;

namespace Replication.Tests.Groups;

public sealed class MergingTests
{
    private readonly SteppedCluster _cluster = new();
    private readonly SteppedNode _leader;

    public MergingTests()
    {
        _leader = _cluster.ElectLeader();
        _leader.Machine.Merger = PutMerger.Instance;
        _cluster.RunFor(0.2);
    }

    [Fact]
    public void Only_neighbours_share_an_entry() =>
        Assert.Equal([0, 0, 1, 2, 2], EntriesOf(Put("a"), Put("b"), _leader.Propose("other"), Put("c"), Put("d")));

    [Fact]
    public void A_put_with_a_rule_of_its_own_stays_alone()
    {
        TestProposal[] puts = [Put("a"), Put("b"), Put("c"), Put("d")];
        puts[1].Acknowledgement = new CopyRule(dataCopiesMin: 3);

        Assert.Equal([0, 1, 2, 2], EntriesOf(puts));
    }

    [Fact]
    public void A_put_that_was_withdrawn_leaves_no_trace()
    {
        TestProposal[] puts = [Put("a"), Put("withdrawn"), Put("c")];
        puts[1].IsWithdrawn = true;

        Assert.Equal([0, 0], EntriesOf(puts[0], puts[2]));
        Assert.DoesNotContain("withdrawn", Assert.Single(_leader.Machine.Commands), StringComparison.Ordinal);
    }

    [Fact]
    public void A_put_that_has_waited_long_takes_nobody_with_it_to_its_deadline()
    {
        _leader.FlushTime = TimeSpan.FromMilliseconds(200);
        Put("holds the disk");
        _cluster.RunFor(0.001);
        TestProposal early = Put("a");
        _cluster.RunFor(0.15);

        Assert.Equal([0, 1, 1], EntriesOf(early, Put("b"), Put("c")));
    }

    [Theory]
    [InlineData(2)]
    [InlineData(11)]
    public void All_of_an_entry_that_is_overwritten_end_as_unknown_once(int secondsCutOff)
    {
        _cluster.Isolate(_leader);
        TestProposal[] puts = [Put("a"), Put("b"), Put("c")];
        _cluster.RunFor(secondsCutOff);
        Assert.All(puts, put => Assert.Equal(secondsCutOff > 10, put.Result is not null));

        _cluster.Heal();
        _cluster.RunFor(2);

        Assert.All(puts, put => Assert.Equal((WriteOutcome.Indeterminate, 1), (put.Result!.Value.Outcome, put.Ends)));
        Assert.Single(puts.Select(put => put.Result!.Value.Id).Distinct());
    }

    [Fact]
    public void All_of_an_entry_end_as_unknown_once_when_the_host_fails()
    {
        TestProposal[] puts = [Put("a"), Put("b")];
        _cluster.RunFor(0.0001);

        _leader.Executor.Fail(new IOException("The disk is gone."));

        Assert.All(puts, put => Assert.Equal((WriteOutcome.Indeterminate, 1), (put.Result!.Value.Outcome, put.Ends)));
        Assert.Equal(puts[0].Result!.Value.Id, puts[1].Result!.Value.Id);
    }

    [Fact]
    public async Task A_caller_that_gives_up_leaves_the_entry_to_the_others()
    {
        MonotonicClock clock = new(TimeProvider.System);
        (LoopInbox inbox, CompletionQueue completions) = (new(clock), new(clock));
        HostedGroupClient client = new(_leader.Group, inbox, clock, completions, callersStep: false, () => null);
        using CancellationTokenSource patience = new();
        ValueTask<WriteOutcome> impatient = CallAsync("first", patience.Token);
        TestProposal other = Put("second");
        _cluster.RunFor(0.0001);

        await patience.CancelAsync();
        Assert.Equal(WriteOutcome.Indeterminate, await impatient);
        ValueTask<WriteOutcome> next = CallAsync("third", CancellationToken.None);
        _cluster.RunFor(0.2);
        completions.Send();

        Assert.True(other.IsCommitted);
        Assert.Equal(WriteOutcome.Committed, await next);
        Assert.Matches("^[^|]*first[^|]*second[^|]*[|][^|]*third[^|]*$", string.Join('|', _leader.Machine.Commands));

        ValueTask<WriteOutcome> CallAsync(string key, CancellationToken token)
        {
            ValueTask<WriteOutcome> call = client.WriteSmallAsync(
                TestReplica.Command(TestReplica.Put(key, "v")), null, null, (in end) => end.Outcome, token);
            _leader.Post((Proposal)inbox.TakeAll()!);
            return call;
        }
    }

    [Fact]
    public void Of_large_entries_fewer_trail_behind_a_checkpoint()
    {
        SteppedCluster cluster = new(
            settings: boot => new GroupSettings { BootId = boot, CheckpointLogBytes = 4000, TrailingBytesMax = 5000 });
        SteppedNode leader = cluster.ElectLeader();
        for (int i = 0; i < 100; i++)
        {
            cluster.Commit(leader, new string('x', 1000));
        }

        Assert.InRange(leader.Status.LogBytes, 5000, 14_000);
    }

    private TestProposal Put(string key)
    {
        TestProposal put = new() { Group = _leader.Group, Payload = TestReplica.Command(TestReplica.Put(key, "v")) };
        _leader.Post(put);
        return put;
    }

    // Counted from that of the first.
    private long[] EntriesOf(params TestProposal[] proposals)
    {
        Assert.True(_cluster.RunUntil(() => proposals.All(proposal => proposal.IsCommitted)));
        return [.. proposals.Select(proposal => proposal.Result!.Value.Id.Index - proposals[0].Result!.Value.Id.Index)];
    }
}
