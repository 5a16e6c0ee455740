using Replication.Raft.Primitives;
using Replication.Raft.Tests.Clusters;
using static Replication.Raft.Tests.Clusters.SingleCore;

namespace Replication.Raft.Tests.Paper;

/// <summary>What chapter 5 of the thesis asks of snapshots, sentence by sentence.</summary>
public class SnapshotPaperTests
{
    // Thesis §5.1: the snapshot includes the latest configuration as of the last entry that it replaces.
    [Fact]
    public void The_membership_at_each_index_outlives_the_entries_that_told_it()
    {
        SingleCore core = LeaderWithLearner();
        core.Propose(count: 2);
        core.AcknowledgeAll(2, 3, 4);
        Assert.Equal(Group([1, 2, 3]), core.Core.MembershipAt(new LogIndex(1)));

        core.Step(new Compacted(new LogIndex(3)));

        Assert.Equal(Group([1, 2, 3], 4), core.Core.MembershipAt(new LogIndex(3)));
        Assert.Equal(Group([1, 2, 3], 4), core.Status.Membership);
        Assert.Throws<ArgumentOutOfRangeException>(() => core.Core.MembershipAt(new LogIndex(2)));
    }

    // Thesis §5.1: the snapshot includes the index and term of the last entry that it replaces.
    [Fact]
    public void The_term_of_the_last_compacted_entry_is_known_and_no_earlier_one()
    {
        SingleCore core = LeaderWithLearner();
        core.Propose(count: 2);
        core.AcknowledgeAll(2, 3, 4);

        core.Step(new Compacted(new LogIndex(3)));

        Assert.Equal(core.Status.CurrentTerm, core.Core.TermAt(new LogIndex(3)));
        Assert.Equal(core.Status.CurrentTerm, core.Core.TermAt(core.Status.LastLogId.Index));
        Assert.Throws<ArgumentOutOfRangeException>(() => core.Core.TermAt(new LogIndex(2)));
        Assert.Throws<ArgumentOutOfRangeException>(() => core.Core.TermAt(core.Status.LastLogId.Index.Next()));
    }

    // Thesis §5.1: a leader sends a snapshot when it has discarded the next entry that a follower needs.
    [Fact]
    public void A_follower_that_needs_what_is_compacted_is_named_once_and_sent_nothing_meanwhile()
    {
        SingleCore core = LeaderThatCompacted();

        RaftOutput output = core.Receive(Refuse(3, term: 1, refused: 5, Id(0, 0)));
        Assert.Equal([new NodeId(3)], output.SnapshotsWanted);
        Assert.Equal(ProgressMode.Snapshot, core.Core.Peers[1].Mode);

        // Answers to older messages, and new entries, change nothing.
        Assert.Empty(core.Receive(Refuse(3, term: 1, refused: 4, Id(0, 0))).SnapshotsWanted);
        Assert.Equal([2], core.Propose().Sent.Select(message => message.To.Value));
        Assert.Equal(ProgressMode.Snapshot, core.Core.Peers[1].Mode);
    }

    // The same sentence: a message of the window that is refused was perhaps only overtaken by the one after it.
    [Fact]
    public void A_refusal_from_the_window_costs_no_snapshot()
    {
        SingleCore core = SettledLeader();
        core.Propose(count: 2);
        core.Propose(count: 2);
        core.AcknowledgeAll(2);
        core.Step(new Compacted(new LogIndex(5)));

        Assert.Empty(core.Receive(Refuse(3, term: 1, refused: 3, Id(1, 1))).SnapshotsWanted);
        core.Receive(Acknowledge(3, term: 1, match: 5));

        PeerStatus peer = core.Core.Peers[1];
        Assert.Equal((ProgressMode.Replicate, new LogIndex(6)), (peer.Mode, peer.NextIndex));
    }

    // Thesis §5.1: afterwards the leader goes on with the entries that follow the snapshot.
    [Fact]
    public void Who_has_the_snapshot_is_sent_what_follows_it()
    {
        SingleCore core = LeaderThatCompacted();
        core.Receive(Refuse(3, term: 1, refused: 5, Id(0, 0)));
        core.Propose();

        AppendEntries next = core.Receive(Acknowledge(3, term: 1, match: 5)).Sent.OfType<AppendEntries>().Single();

        Assert.Equal((Id(1, 5), new LogIndex(6)), (next.PrevLogId, next.LastIndex));
    }

    // A transfer that failed is followed by another, once the follower is heard.
    [Fact]
    public void A_follower_that_did_not_get_its_snapshot_is_named_again()
    {
        SingleCore core = LeaderThatCompacted();
        core.Receive(Refuse(3, term: 1, refused: 5, Id(0, 0)));

        Assert.Empty(core.Step(new SnapshotEnded(new NodeId(3))).Sent);
        core.Wait(100);
        Assert.Contains(
            core.Receive(BeatReply(3, term: 1, round: 1)).Sent,
            message => message is AppendEntries { To.Value: 3, PrevLogId.Index.Value: 5 });
        Assert.Equal([new NodeId(3)], core.Receive(Refuse(3, term: 1, refused: 5, Id(0, 0))).SnapshotsWanted);
    }

    // Thesis fig. 5.3, rule 7: discard the entire log; rule 8: take over the snapshot's configuration.
    [Fact]
    public void A_log_without_the_last_entry_of_the_snapshot_begins_anew_behind_it()
    {
        SingleCore core = Follower(log: [1, 1, 1, 1], term: 3);
        core.Receive(Beat(from: 2, term: 3));

        RaftOutput output = core.Step(new SnapshotInstalled(Id(2, 3), Group([1, 2, 4])));

        Assert.Equal(Id(2, 3), output.SnapshotId);
        Assert.Equal((Id(2, 3), new LogIndex(3), new LogIndex(3)),
            (core.Status.LastLogId, core.Status.CommitIndex, core.Status.CompactedIndex));
        Assert.Equal(Group([1, 2, 4]), core.Status.Membership);
        Assert.Equal(LogIndex.Zero, core.Status.DurableIndex);
        Assert.Empty(output.Sent);
        RaftMessage answer = Assert.Single(output.SentAfterPersist);
        Assert.Equal(new LogIndex(3), Assert.IsType<AppendEntriesReply>(answer).MatchIndex);
        core.Persist();
        Assert.Equal(new LogIndex(3), core.Status.DurableIndex);
    }

    // Thesis fig. 5.3, rule 6: if an existing entry has the same index and term as the snapshot's last entry, retain
    // the entries that follow it, and reply.
    [Fact]
    public void A_log_that_holds_the_last_entry_of_the_snapshot_keeps_what_follows()
    {
        SingleCore core = Follower(log: [1, 1, 2, 2], term: 3);
        core.Receive(Beat(from: 2, term: 3));

        RaftOutput output = core.Step(new SnapshotInstalled(Id(2, 3), Group([1, 2, 3])));

        Assert.Equal(LogId.Zero, output.SnapshotId);
        Assert.Equal((Id(2, 4), new LogIndex(3)), (core.Status.LastLogId, core.Status.CommitIndex));
        RaftMessage answer = Assert.Single(output.SentAfterPersist);
        Assert.Equal(new LogIndex(3), Assert.IsType<AppendEntriesReply>(answer).MatchIndex);
    }

    // Thesis §5.1: the index and term of the last entry that the snapshot replaces serve the check of the next message.
    [Fact]
    public void Entries_go_on_behind_the_snapshot()
    {
        SingleCore core = Follower(term: 3);
        core.Receive(Beat(from: 2, term: 3));
        core.Step(new SnapshotInstalled(Id(2, 3), Group([1, 2, 3])));

        core.Receive(Append(2, term: 3, Id(2, 3), [3], commit: 4));

        Assert.Equal((Id(3, 4), new LogIndex(4)), (core.Status.LastLogId, core.Status.CommitIndex));
    }

    // Node 3 has nothing; the first five entries are compacted, and the probe behind them is on its way to it.
    private static SingleCore LeaderThatCompacted()
    {
        SingleCore core = Leader();
        core.Propose(count: 4);
        core.AcknowledgeAll(2);
        core.Step(new Compacted(new LogIndex(5)));
        core.Wait(100);
        core.Receive(BeatReply(3, term: 1, round: 1));
        Assert.Equal(new LogIndex(6), core.Core.Peers[1].NextIndex);
        return core;
    }
}
