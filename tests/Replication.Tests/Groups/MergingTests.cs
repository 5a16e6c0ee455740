using Replication.Groups;
using Replication.Kv.Machine;
using Replication.Primitives;
using Replication.Raft.Quorums;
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
    public void The_trailing_entries_never_fill_a_short_log() =>
        Assert.Equal(256, new GroupSettings { LogBytesMax = 1 << 20, TrailingEntries = 1024 }.MergedBytesMax);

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
