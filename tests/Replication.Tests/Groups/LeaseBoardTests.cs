using Replication.Groups.Reads;
using Replication.Raft;
using Replication.Raft.Primitives;

namespace Replication.Tests.Groups;

public class LeaseBoardTests
{
    private static readonly Instant Later = new(500);
    private readonly LeaseBoard _board = new();

    [Fact]
    public void A_read_within_the_lease_counts_until_the_lease_ends()
    {
        Assert.Equal(LogId.Zero, _board.Begin());
        Hold(term: 3, commit: 9, until: 1000);
        _board.Published(new LogIndex(9));

        Assert.Equal(new LogId(new Term(3), new LogIndex(9)), _board.Begin());
        Assert.True(_board.Covers(new Term(3), new Instant(999)));
        Assert.False(_board.Covers(new Term(3), new Instant(1000)));
    }

    // A follower may have shown it already.
    [Fact]
    public void No_read_begins_before_all_that_is_committed_is_published()
    {
        Hold(term: 3, commit: 9, until: 1000);
        _board.Published(new LogIndex(8));
        Assert.Equal(LogId.Zero, _board.Begin());
    }

    // Between the two leases another node may have led.
    [Fact]
    public void A_read_that_began_in_an_earlier_lease_does_not_count()
    {
        Hold(term: 3, commit: 9, until: 1000);
        _board.Published(new LogIndex(9));
        Term begun = _board.Begin().Term;

        _board.Stepped(new RaftStatus { CurrentTerm = new Term(4) });
        Assert.False(_board.Covers(begun, Later));
        Hold(term: 5, commit: 12, until: 2000);
        Assert.False(_board.Covers(begun, Later));
    }

    private void Hold(long term, long commit, long until) => _board.Stepped(new RaftStatus
    {
        CurrentTerm = new Term(term), CommitIndex = new LogIndex(commit), LeaseUntil = new Instant(until),
    });
}
