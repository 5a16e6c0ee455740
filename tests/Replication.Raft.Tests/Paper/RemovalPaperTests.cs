using Replication.Raft.Primitives;
using Replication.Raft.Tests.Clusters;
using static Replication.Raft.Tests.Clusters.SingleCore;

namespace Replication.Raft.Tests.Paper;

/// <summary>What the thesis asks of members that are removed (§4.2.2, §4.2.3).</summary>
public class RemovalPaperTests
{
    // Thesis §4.2.2: a leader that is removed manages a cluster that doesn't include itself: it replicates entries, but
    // doesn't count itself. It steps down once the entry of the new configuration is committed.
    [Fact]
    public void A_removed_leader_does_not_count_itself_and_resigns_after_the_commit()
    {
        SingleCore core = LeaderWithLearner();
        core.Change(Group([2, 3, 4]));
        core.Propose();
        core.Persist();
        AcknowledgeBoth(match: 3);
        Assert.Equal((Group([2, 3, 4]), new LogIndex(5)), (core.Status.Membership, core.Status.MembershipIndex));

        // What lies before the entry that removes it is committed; then node 2 alone of the others has that entry.
        AcknowledgeBoth(match: 4);
        core.AcknowledgeAll(2);
        core.Tick();
        Assert.Equal((RaftRole.Leader, new LogIndex(4)), (core.Status.Role, core.Status.CommitIndex));

        core.AcknowledgeAll(3);
        core.Tick();
        Assert.Equal((RaftRole.Follower, new LogIndex(5)), (core.Status.Role, core.Status.CommitIndex));
        core.Wait(10_000);
        Assert.Equal(RaftRole.Follower, core.Status.Role);

        void AcknowledgeBoth(long match)
        {
            core.Receive(Acknowledge(2, term: 1, match));
            core.Receive(Acknowledge(3, term: 1, match));
        }
    }

    // Thesis §4.2.2: a server that isn't part of its own latest configuration still starts elections, for it may be
    // needed until the entry is committed.
    [Fact]
    public void A_removed_voter_stands_until_its_removal_is_committed()
    {
        SingleCore core = Follower(log: [1], term: 1);
        AppendEntries removal = AppendMembership(Id(1, 1), Group([2, 3]));
        core.Receive(removal);
        core.WaitForDeadline();
        Assert.Equal(RaftRole.PreCandidate, core.Status.Role);

        core.Receive(removal with { CommitIndex = new LogIndex(2) });
        core.WaitForDeadline();
        Assert.Equal(RaftRole.Follower, core.Status.Role);
    }

    // Thesis §4.2.3: a removed server must not disrupt the cluster. Its answers to the last entries that it is sent
    // carry its term, which may be a later one.
    [Fact]
    public void A_removed_member_deposes_no_leader_by_its_term()
    {
        SingleCore core = LeaderWithLearner();
        core.Change(Group([1, 2, 3]));

        core.Receive(BeatReply(from: 4, term: 5, round: 1));
        Assert.Equal((RaftRole.Leader, new Term(1)), (core.Status.Role, core.Term));

        core.Receive(BeatReply(from: 3, term: 5, round: 1));
        Assert.Equal((RaftRole.Follower, new Term(5)), (core.Status.Role, core.Term));
    }

    // Thesis §4.2.2 and §5.1: who is removed is told while that is possible with entries, and is sent no snapshot.
    [Fact]
    public void A_removed_member_is_told_of_it_and_then_forgotten()
    {
        SingleCore core = LeaderWithLearner();
        core.Change(Group([1, 2, 3]));
        core.AcknowledgeAll(2, 3);
        core.Propose();

        // The message with the removal was lost, and the next names a commit index beyond it.
        core.WaitForDeadline();
        core.Wait(50);
        Assert.Contains(core.Core.Peers, peer => peer.Peer.Value == 4);

        core.AcknowledgeAll(4);
        core.Wait(50);
        core.Wait(50);
        Assert.DoesNotContain(core.Core.Peers, peer => peer.Peer.Value == 4);
    }

    // A member that comes back may have lost its disk in between: what it had before doesn't count (thesis §4.2.1).
    [Fact]
    public void A_member_that_comes_back_begins_anew()
    {
        SingleCore core = LeaderWithLearner();
        core.Change(Group([1, 2, 3]));
        core.AcknowledgeAll(2, 3);

        core.Change(Group([1, 2, 3], 4));

        PeerStatus peer = core.Core.Peers.Single(peer => peer.Peer.Value == 4);
        Assert.Equal((LogIndex.Zero, ProgressMode.Probe), (peer.MatchIndex, peer.Mode));
    }
}
