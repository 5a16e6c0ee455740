using Replication.Groups;
using Replication.Groups.Snapshots;
using Replication.Raft;
using Replication.Raft.Primitives;
using Replication.Storage.Identity;

namespace Replication.Tests.Groups;

/// <summary>Members that lack what is compacted get a snapshot, whatever happens on the way.</summary>
public sealed class SnapshotTests
{
    private static readonly RaftMember Learner = new(new NodeId(4), Role: MemberRole.Learner);

    [Fact]
    public void A_follower_that_was_away_too_long_gets_a_snapshot_and_goes_on()
    {
        SteppedCluster cluster = SmallLogs();
        SteppedNode leader = cluster.ElectLeader();
        SteppedNode away = cluster.Follower;
        cluster.Commit(leader, "first");
        cluster.Kill(away);
        CommitBeyond(cluster, leader, leader.Status.Raft.LastLogId.Index);

        away.Start();

        Assert.True(cluster.RunUntil(() => away.Machine.Published.SequenceEqual(leader.Machine.Published), 60));
        Assert.True(away.Status.Raft.CompactedIndex > new LogIndex(2), "No snapshot was needed.");
        cluster.Commit(leader, "last");
        Assert.True(cluster.RunUntil(() => away.Machine.Published[^1] == "last"));
    }

    [Fact]
    public void A_new_member_gets_a_snapshot_with_the_members_in_it_and_outlives_a_crash()
    {
        SteppedCluster cluster = SmallLogs(joiners: 1);
        SteppedNode leader = cluster.ElectLeader();
        CommitBeyond(cluster, leader, new LogIndex(2));
        TestProposal change = leader.Propose(
            leader.Status.Raft.Membership, [.. leader.Status.Raft.Membership.Members, Learner]);
        SteppedNode joiner = cluster.Nodes[3];

        Assert.True(cluster.RunUntil(() => joiner.Machine.Published.SequenceEqual(leader.Machine.Published), 60));
        Assert.True(change.IsCommitted);
        cluster.Kill(joiner);
        joiner.Start();

        Assert.Equal(leader.Status.Raft.Membership, joiner.Status.Raft.Membership);
        Assert.True(joiner.Status.AppliedId.Index > new LogIndex(2));
        cluster.Commit(leader, "last");
        Assert.True(cluster.RunUntil(() => joiner.Machine.Published[^1] == "last"));
    }

    // Power is lost again and again, each time a little later, until the follower has caught up in one life.
    [Fact]
    public void A_follower_that_crashes_at_any_moment_of_it_still_gets_there()
    {
        SteppedCluster cluster = SmallLogs();
        SteppedNode leader = cluster.ElectLeader();
        SteppedNode away = cluster.Follower;
        cluster.Kill(away);
        CommitBeyond(cluster, leader, leader.Status.Raft.LastLogId.Index);
        int crashes = 0;
        for (double life = 0.002; !away.IsAlive || !IsEqual(away, leader); life += 0.001)
        {
            Assert.InRange(crashes, 0, 400);
            cluster.Kill(away);
            away.Start();
            crashes++;
            cluster.RunUntil(() => IsEqual(away, leader), life);
            Assert.Null(away.Fault);
        }

        Assert.InRange(crashes, 5, 400);
        cluster.Commit(leader, "last");
        Assert.True(cluster.RunUntil(() => away.Machine.Published[^1] == "last"));
    }

    [Fact]
    public void A_start_that_finishes_an_installation_says_so()
    {
        const int Installed = 1047;
        EventCounter events = new();
        SteppedCluster cluster = SmallLogs();
        SteppedNode leader = cluster.ElectLeader();
        SteppedNode away = cluster.Follower;
        cluster.Kill(away);
        CommitBeyond(cluster, leader, leader.Status.Raft.LastLogId.Index);
        away.Logger = events;
        away.Start();
        string directory = DirectoryLayout.SnapshotsOf(away.Group.Id);
        Assert.True(cluster.RunUntil(() => away.Disk.List(directory).Contains(DirectoryLayout.ReceivedSnapshot), 60));
        cluster.Kill(away);
        Assert.Equal(0, events.CountOf(Installed));

        away.Start();

        Assert.Equal(1, events.CountOf(Installed));
    }

    [Fact]
    public void A_follower_that_has_no_room_for_a_snapshot_stops_no_writes()
    {
        SteppedCluster cluster = SmallLogs(reserveAfterRestart: 1L << 50);
        SteppedNode leader = cluster.ElectLeader();
        SteppedNode away = cluster.Follower;
        cluster.Kill(away);
        CommitBeyond(cluster, leader, leader.Status.Raft.LastLogId.Index);
        away.Start();
        LogIndex before = leader.Status.Raft.CompactedIndex;

        for (int i = 0; i < 200; i++)
        {
            cluster.Commit(leader, $"{i} {new string('x', 200)}");
        }

        Assert.True(leader.Status.Raft.CompactedIndex > before + 100);
        Assert.Empty(away.Machine.Published);
    }

    private static bool IsEqual(SteppedNode one, SteppedNode other) =>
        one.Machine.Published.SequenceEqual(other.Machine.Published);

    private static SteppedCluster SmallLogs(int joiners = 0, long reserveAfterRestart = 0) => new(
        joiners: joiners,
        settings: boot => new GroupSettings
        {
            BootId = boot, CheckpointLogBytes = 4096, TrailingEntries = 1, LogBytesMax = 16_384,
            Snapshots = new SnapshotSettings { DiskReserveBytes = boot > 1 ? reserveAfterRestart : 0 },
        });

    // Until entries are gone that somebody lacks who has no more than these.
    private static void CommitBeyond(SteppedCluster cluster, SteppedNode leader, LogIndex held)
    {
        for (int i = 0; leader.Status.Raft.CompactedIndex <= held; i++)
        {
            Assert.InRange(i, 0, 2000);
            cluster.Commit(leader, $"{i} {new string('x', 200)}");
        }
    }
}
