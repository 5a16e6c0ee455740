using Replication.Groups.Persistence;
using Replication.Raft;
using Replication.Raft.Primitives;

namespace Replication.Tests.Groups;

/// <summary>A node in term 5 whose log ends at entry 10 hears a leader.</summary>
public class AcknowledgedLogTests
{
    [Theory]
    [InlineData(4, 12)] // late: entry 12 was of an earlier term, and a later leader had it removed
    [InlineData(5, 10)]
    [InlineData(5, 3)] // late or doubled
    [InlineData(6, 0)] // a new leader, to whom the node has acknowledged nothing
    public void A_sound_node_goes_on(long term, long held) => Check(term, held);

    [Theory]
    [InlineData(5, 11)]
    [InlineData(6, 1)] // it had acknowledged an entry in term 6, and has forgotten that term
    public void A_node_that_lacks_what_it_acknowledged_stops(long term, long held) =>
        Assert.True(Assert.Throws<DataDirectoryException>(() => Check(term, held)).IsRollback);

    private static void Check(long term, long held) => AcknowledgedLog.Check(
        "kv",
        new Heartbeat
        {
            From = new NodeId(1),
            To = new NodeId(2),
            Term = new Term(term),
            CommitIndex = new LogIndex(held),
            Round = 1,
        },
        new RaftStatus { CurrentTerm = new Term(5), LastLogId = new LogId(new Term(5), new LogIndex(10)) });
}
