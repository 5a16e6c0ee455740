using Replication.Groups;
using Replication.Hosting;

namespace Replication.Tests.Groups.SharedLogs;

/// <summary>One group is flooded with proposals; others share its executor and its log.</summary>
public sealed class FairnessTests
{
    private readonly SharedLogNode _node = new(
        new InMemoryFileSystem(), new Dictionary<string, MachineDisk> { ["flood"] = new(), ["other"] = new() },
        segmentBits: 23);

    [Fact]
    public void A_flood_of_bytes_is_written_in_parts_and_each_has_what_the_others_want_written()
    {
        const int Count = 300;
        TestProposal[] flood =
            [.. Enumerable.Range(0, Count).Select(_ => _node.Propose("flood", new string('x', 100_000)))];
        _node.Flushes.Clear();
        for (int i = 0; i < 3; i++)
        {
            TestProposal other = _node.Propose("other", "small");
            _node.Step();
            _node.Step();
            Assert.True(other.IsCommitted);
            Assert.False(flood[^1].IsCommitted);
        }

        Assert.True(_node.RunUntil(() => flood.All(proposal => proposal.IsCommitted), 1));
        Assert.All(_node.Flushes, bytes => Assert.InRange(bytes, 1, GroupSettings.WritingBytesMax + (1 << 20)));
    }

    [Fact]
    public void A_flood_of_proposals_enters_the_log_over_several_turns()
    {
        TestProposal[] flood = [.. Enumerable.Range(0, 10_000).Select(_ => _node.Propose("flood", "x"))];
        long last = _node.Status("flood").Raft.LastLogId.Index.Value;
        List<long> taken = [];
        while (taken.Sum() < flood.Length)
        {
            _node.Step();
            taken.Add(_node.Status("flood").Raft.LastLogId.Index.Value - last);
            last += taken[^1];
        }

        Assert.Equal([4096, 4096, 10_000 - (2 * 4096)], taken);
        Assert.True(_node.RunUntil(() => flood.All(proposal => proposal.IsCommitted), 1));
    }
}
