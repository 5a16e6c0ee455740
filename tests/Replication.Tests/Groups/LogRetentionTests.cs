using Replication.Groups;
using Replication.Groups.Persistence;
using Replication.Groups.Snapshots;
using Replication.Hosting;
using Replication.Raft.Primitives;
using Replication.Tests.Storage.Engine;
using Replication.Transport;

namespace Replication.Tests.Groups;

/// <summary>The log that is kept for other members, all of which a start must read.</summary>
public sealed class LogRetentionTests
{
    private const int Limit = 64 << 10;
    private const int EntryBytes = 4000;
    private const int Reserve = 1 << 30;
    private SteppedCluster _cluster = null!;
    private SteppedNode _leader = null!;
    private SteppedNode _behind = null!;
    private long _readBytes;

    public LogRetentionTests() => Start(8L << 30, isSoft: false);

    private bool CanCatchUpFromLog => _leader.Status.Raft.CompactedIndex <= _behind.Status.Raft.LastLogId.Index;

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_start_reads_a_bounded_log_however_much_an_absent_member_has_missed(bool ofLeader)
    {
        StopMember();
        Write(32 * Limit);
        SteppedNode node = ofLeader ? _leader : _cluster.Follower;
        _cluster.Kill(node);
        _readBytes = 0;

        node.Start();

        // Two segments with entries, two spare ones, and a page that is read again.
        Assert.InRange(_readBytes, 1, 5 << _cluster.LogOptions.SegmentSizeBits);
        _behind.Start();
        Assert.True(_cluster.RunUntil(() => _behind.Machine.Published.Count == 32 * Limit / EntryBytes, 60));
    }

    [Fact]
    public void A_short_absence_needs_no_snapshot()
    {
        StopMember();

        Write(Limit * 3 / 4);

        Assert.True(_leader.Status.CheckpointId.Index > _behind.Status.Raft.LastLogId.Index + 1);
        Assert.True(CanCatchUpFromLog);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_large_state_keeps_more_log_for_an_absent_member_until_space_or_its_multiple_ends(bool fillsDisk)
    {
        _leader.Machine.CheckpointBytes = 2 * Limit;
        StopMember();
        Write(6 * Limit);
        Assert.True(CanCatchUpFromLog);

        _leader.Disk.CapacityBytes = fillsDisk ? 2L * Reserve : 1L << 40;
        Write(fillsDisk ? 0 : 3 * Limit);
        _cluster.RunFor(3);

        Assert.False(CanCatchUpFromLog);
    }

    [Theory]
    [InlineData(true, true)]
    [InlineData(true, false)]
    [InlineData(false, true)]
    public void Only_the_default_limit_yields_to_a_transfer_and_only_while_there_is_space(bool isSoft, bool hasSpace)
    {
        Start(4 * Limit, isSoft);
        _leader.Disk.CapacityBytes = hasSpace ? 1L << 40 : 2L * Reserve;
        StopMember();
        Write(2 * Limit);
        _cluster.Loses = (_, _, message) => message is SnapshotChunk;
        _behind.Start();
        Assert.True(_cluster.RunUntil(() => _leader.Group.Snapshots.IsCopying));
        LogIndex sent = _leader.Group.Snapshots.CompactionLimit;

        Write(10 * Limit);

        Assert.Equal(isSoft && hasSpace, _leader.Status.Raft.CompactedIndex <= sent);
        Assert.InRange(_leader.Status.LogQuotaBytes, 0, 3 * Limit);
        _cluster.Loses = (_, _, _) => false;
        Assert.True(_cluster.RunUntil(() => _behind.Status.AppliedId == _leader.Status.AppliedId, 60));
        Assert.True(_cluster.RunUntil(() => _leader.Status.LogBytes < Limit, 60));
    }

    [Fact]
    public void A_slow_member_keeps_its_entries_until_it_has_been_silent_for_a_while()
    {
        _cluster.Loses = (_, to, message) => to == _behind.Id && message is RaftPeerMessage { HasCommands: true };
        Write(2 * Limit);
        _cluster.RunFor(2 * LaggingMembers.Grace.TotalSeconds);
        Write(2 * Limit);
        Assert.True(CanCatchUpFromLog);

        StopMember();
        Write(Limit);
        Assert.True(CanCatchUpFromLog);

        _cluster.RunFor(LaggingMembers.Grace.TotalSeconds);
        Write(Limit);
        Assert.False(CanCatchUpFromLog);
    }

    [Fact]
    public void One_snapshot_is_enough_when_the_log_outgrows_the_limit_during_the_transfer()
    {
        const int Installed = 1047;
        EventCounter events = new();
        StopMember();
        Write(2 * Limit);
        _behind.Logger = events;
        _behind.Start();
        _behind.IsBackgroundStalled = true;
        Assert.True(_cluster.RunUntil(() => _leader.Group.Snapshots.IsSendingTo(_behind.Id)));
        _cluster.RunFor(0.5);
        LogIndex first = _leader.Status.Raft.CompactedIndex;

        Write(4 * Limit);
        Assert.Equal(first, _leader.Status.Raft.CompactedIndex);
        _behind.IsBackgroundStalled = false;
        Write(4 * Limit);

        Assert.True(_cluster.RunUntil(() => _behind.Status.AppliedId == _leader.Status.AppliedId, 60));
        Assert.Equal(1, events.CountOf(Installed));
    }

    [Fact]
    public void A_member_that_responds_but_stores_nothing_cannot_fill_the_leaders_memory()
    {
        _cluster.MaxPositionBytes = 64;
        foreach (SteppedNode node in _cluster.Nodes)
        {
            _cluster.Kill(node);
            node.Start();
        }

        (SteppedNode leader, SteppedNode stuck) = (_cluster.ElectLeader(), _cluster.Follower);
        _cluster.Loses = (_, to, message) =>
            to == stuck.Id && message is RaftPeerMessage { HasCommands: true } or SnapshotChunk;
        for (int i = 0; i < 60; i++)
        {
            _cluster.Commit(leader, new string('x', EntryBytes));
        }

        Assert.InRange(leader.Status.Raft.LastLogId.Index - leader.Status.Raft.CompactedIndex, 1, 20);
    }

    [Theory]
    [InlineData(1, 5, true)]
    [InlineData(2, 6, true)]
    [InlineData(2, 5, false)]
    public void A_second_sender_in_the_same_term_does_not_interrupt_a_transfer(int sender, long term, bool replaces)
    {
        IncomingSnapshot incoming = new(new(new(new Term(5), new LogIndex(10)), 100, 1));
        incoming.Offered(new NodeId(1), new Term(5), default);
        SnapshotOffer newer = new(_leader.Group.Id, new Term(term), new(new(new Term(5), new LogIndex(20)), 100, 2));

        Assert.Equal(replaces, incoming.IsReplacedBy(new NodeId(sender), newer, default, TimeSpan.FromSeconds(30)));
    }

    private void Start(long logBytesMax, bool isSoft)
    {
        _cluster = new(
            settings: boot => new GroupSettings
            {
                BootId = boot,
                CheckpointLogBytes = Limit / 4,
                TrailingEntries = 1,
                MaxAbsentLogBytes = Limit,
                LogBytesMax = logBytesMax,
                IsLogLimitSoft = isSoft,
                Snapshots = new() { DiskReserveBytes = Reserve },
            },
            disks: (_, disk) => new InterceptingFileSystem(disk, _ => { })
            {
                HasRead = (path, bytes) => _readBytes += path.StartsWith("wal", StringComparison.Ordinal) ? bytes : 0,
            });
        _leader = _cluster.ElectLeader();
        _behind = _cluster.Follower;
        _cluster.RunFor(1);
    }

    private void StopMember()
    {
        _cluster.Kill(_behind);
        _cluster.RunFor(5);
    }

    private void Write(int bytes)
    {
        for (int i = 0; i < bytes / EntryBytes; i++)
        {
            _cluster.Commit(_leader, new string('x', EntryBytes));
        }
    }
}
