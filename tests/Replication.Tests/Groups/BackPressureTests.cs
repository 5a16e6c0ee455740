using Replication.Hosting;

namespace Replication.Tests.Groups;

public sealed class BackPressureTests
{
    private static readonly string Kilobyte = new('x', 1000);

    [Fact]
    public void Proposals_beyond_the_budget_wait_outside_the_log_until_there_is_room()
    {
        SteppedCluster cluster = new(settings: boot => new() { BootId = boot, PendingBytesMax = 10_000 });
        SteppedNode leader = cluster.ElectLeader();
        cluster.RunFor(0.2);
        leader.IsFlushStalled = true;

        TestProposal[] proposals = [.. Enumerable.Range(0, 25).Select(_ => leader.Propose(Kilobyte))];
        cluster.RunFor(0.2);
        Assert.Equal(11, leader.Status.Raft.LastLogId.Index.Value);

        leader.IsFlushStalled = false;
        Assert.True(cluster.RunUntil(() => proposals.All(proposal => proposal.IsCommitted), 1));
    }

    [Fact]
    public void A_proposal_that_found_no_room_in_its_time_is_rejected_and_in_no_log()
    {
        SteppedCluster cluster = new(settings: boot => new() { BootId = boot, PendingBytesMax = 10_000 });
        SteppedNode leader = cluster.ElectLeader();
        cluster.RunFor(0.2);

        // All disks: else the leader would give way.
        cluster.Nodes.ToList().ForEach(node => node.IsFlushStalled = true);

        TestProposal[] proposals = [.. Enumerable.Range(0, 11).Select(_ => leader.Propose(Kilobyte))];
        cluster.RunFor(11);

        Assert.All(proposals[..10], proposal =>
            Assert.Equal(WriteOutcome.Indeterminate, proposal.Result!.Value.Outcome));
        Assert.Equal(WriteOutcome.Rejected, proposals[10].Result!.Value.Outcome);
        Assert.Equal(RejectReason.Overloaded, proposals[10].Result!.Value.Reason);
        cluster.Nodes.ToList().ForEach(node => node.IsFlushStalled = false);
        cluster.RunFor(1);
        Assert.Equal(10, leader.Machine.Commands.Count);
        Assert.All(proposals, proposal => Assert.Equal(1, proposal.Ends));
    }

    [Fact]
    public void Entries_that_take_many_heartbeats_to_arrive_are_sent_once()
    {
        SteppedCluster cluster = new();
        SteppedNode leader = cluster.ElectLeader();
        cluster.RunFor(0.2);
        int sentEntries = 0;
        cluster.Loses = (from, to, message) =>
        {
            if (message.IsBulk)
            {
                sentEntries += ((RaftPeerMessage)message).Entries.Count;
                cluster.Deliver(from, to, message, TimeSpan.FromSeconds(1));
            }

            return message.IsBulk;
        };

        TestProposal write = leader.Propose(Kilobyte);
        cluster.RunFor(3);

        Assert.Equal((true, 2), (write.IsCommitted, sentEntries));
    }

    [Fact]
    public void A_proposal_withdrawn_while_it_waits_enters_no_log()
    {
        SteppedCluster cluster = new(settings: boot => new() { BootId = boot, PendingBytesMax = 10_000 });
        SteppedNode leader = cluster.ElectLeader();
        cluster.RunFor(0.2);
        leader.IsFlushStalled = true;
        TestProposal[] proposals = [.. Enumerable.Range(0, 12).Select(_ => leader.Propose(Kilobyte))];
        cluster.RunFor(0.1);

        proposals[10].IsWithdrawn = true;
        leader.IsFlushStalled = false;
        Assert.True(cluster.RunUntil(() => proposals[11].IsCommitted));

        Assert.Null(proposals[10].Result);
        Assert.Equal(11, leader.Machine.Commands.Count);
    }

    [Fact]
    public void A_log_that_no_checkpoint_shortens_refuses_writes_and_opens_when_a_tenth_is_free()
    {
        SteppedCluster cluster = new(settings: boot => new()
        {
            BootId = boot, CheckpointLogBytes = 10_000, LogBytesMax = 50_000, TrailingEntries = 0,
                EntryCacheBytesMax = 8_000,
        });
        SteppedNode leader = cluster.ElectLeader();
        leader.IsBackgroundStalled = true;
        while (ReasonOf(cluster, leader) is var reason and not RejectReason.LogFull)
        {
            Assert.Equal(RejectReason.None, reason);
            Assert.InRange(leader.Status.LogBytes, 0, 52_000);
        }

        leader.IsBackgroundStalled = false;
        Assert.True(cluster.RunUntil(() => leader.Status.LogBytes < 45_000));
        Assert.Equal(RejectReason.None, ReasonOf(cluster, leader));
    }

    [Fact]
    public void A_member_that_is_away_keeps_no_log_from_shrinking()
    {
        SteppedCluster cluster = new(settings: boot => new()
        {
            BootId = boot, CheckpointLogBytes = 10_000, LogBytesMax = 50_000, TrailingEntries = 4,
        });
        SteppedNode leader = cluster.ElectLeader();
        cluster.Kill(cluster.Follower);

        for (int i = 0; i < 200; i++)
        {
            Assert.Equal(RejectReason.None, ReasonOf(cluster, leader));
            Assert.InRange(leader.Status.LogBytes, 0, 45_000);
        }
    }

    [Theory]
    [InlineData(46_000)]
    [InlineData(60_000)]
    public void A_single_entry_as_large_as_the_log_may_be_does_not_keep_it_full(int bytes)
    {
        SteppedCluster cluster = new(settings: boot => new()
        {
            BootId = boot, CheckpointLogBytes = 10_000, LogBytesMax = 50_000, TrailingEntries = 4,
        });
        SteppedNode leader = cluster.ElectLeader();
        cluster.Commit(leader, Kilobyte);
        cluster.Commit(leader, new string('x', 5_000));
        cluster.Commit(leader, new string('x', bytes));
        cluster.RunFor(1);

        cluster.Commit(leader, "again");
        cluster.Commit(leader, new string('x', bytes));
        cluster.RunFor(1);
        cluster.Commit(leader, "and again");
    }

    [Fact]
    public void A_checkpoint_lets_the_log_go_on_disk_too_and_a_restart_needs_no_replay_of_it()
    {
        SteppedCluster cluster = new(settings: boot => new()
        {
            BootId = boot, CheckpointLogBytes = 50_000, LogBytesMax = 10_000_000, TrailingEntries = 4,
        });
        SteppedNode leader = cluster.ElectLeader();
        for (int i = 0; i < 1000; i++)
        {
            cluster.Commit(leader, $"{i}:{Kilobyte}");
        }

        cluster.RunFor(1);
        Assert.All(cluster.Nodes, node => Assert.InRange(node.Status.LogBytes, 1, 250_000));
        Assert.All(cluster.Nodes, node => Assert.InRange(node.WrittenBytes, 1, 700_000));
        SteppedNode node = cluster.Follower;
        cluster.Kill(node);
        node.Start();
        Assert.InRange(node.Machine.Commands.Count, 900, 1000);
        Assert.True(cluster.RunUntil(() => node.Machine.Commands.Count == 1000));
        Assert.Equal(leader.Machine.Commands, node.Machine.Commands);
    }

    [Fact]
    public void Proposals_wait_while_checkpoints_are_behind_what_was_applied_and_go_on_when_one_is_durable()
    {
        SteppedCluster cluster = new(settings: boot => new() { BootId = boot, CheckpointLogBytes = 10_000 });
        SteppedNode leader = cluster.ElectLeader();
        cluster.RunFor(0.2);
        leader.Machine.UnwrittenBytesPerCommand = 1_000;
        leader.IsBackgroundStalled = true;
        for (int i = 0; i < 41; i++)
        {
            cluster.Commit(leader, Kilobyte);
        }

        long last = leader.Status.Raft.LastLogId.Index.Value;
        TestProposal waiting = leader.Propose(Kilobyte);
        cluster.RunFor(2);
        Assert.Null(waiting.Result);
        Assert.Equal(last, leader.Status.Raft.LastLogId.Index.Value);
        Assert.Equal(41_000, leader.Machine.UnwrittenBytes);

        leader.IsBackgroundStalled = false;
        Assert.True(cluster.RunUntil(() => waiting.IsCommitted, 1));
    }

    [Fact]
    public void A_few_bytes_of_log_that_change_much_state_bring_a_checkpoint_too()
    {
        SteppedCluster cluster = new(settings: boot => new() { BootId = boot, CheckpointLogBytes = 100_000 });
        SteppedNode leader = cluster.ElectLeader();
        leader.Machine.UnwrittenBytesPerCommand = 50_000;
        cluster.Commit(leader, "a");
        cluster.RunFor(0.1);
        Assert.Equal(LogId.Zero, leader.Status.CheckpointId);

        TestProposal second = cluster.Commit(leader, "b");
        Assert.True(cluster.RunUntil(() => leader.Status.CheckpointId == second.Result!.Value.Id, 1));
        Assert.Equal(0, leader.Machine.UnwrittenBytes);
    }

    [Theory]
    [InlineData(0, 1_000_000, 10)]
    [InlineData(25_000, 1_000_000, 25)]
    [InlineData(1_000_000, 1_000_000, 40)]
    [InlineData(1_000_000, 40_000, 10)]
    public void Checkpoints_that_write_much_anyway_are_made_up_to_four_times_less_often(
        long checkpointBytes, long logBytesMax, int kilobytes)
    {
        SteppedCluster cluster = new(settings: boot => new()
        {
            BootId = boot, CheckpointLogBytes = 10_000, LogBytesMax = logBytesMax,
        });
        SteppedNode leader = cluster.ElectLeader();
        leader.Machine.CheckpointBytes = checkpointBytes;
        CommitsToNextCheckpoint(cluster, leader);

        int commits = CommitsToNextCheckpoint(cluster, leader);

        Assert.InRange(commits, kilobytes - 2, kilobytes + 1);
    }

    [Fact]
    public void A_disk_below_its_reserve_rejects_writes_and_gives_leadership_away_until_it_has_room()
    {
        SteppedCluster cluster = new();
        SteppedNode leader = cluster.ElectLeader();
        cluster.RunFor(2);
        leader.Disk.CapacityBytes = SteppedCluster.DiskReserveBytes;

        Assert.True(cluster.RunUntil(() => !leader.IsLeader && cluster.Leader is not null, 5));
        foreach (SteppedNode node in cluster.Nodes)
        {
            node.Disk.CapacityBytes = SteppedCluster.DiskReserveBytes;
        }

        cluster.RunFor(2);
        Assert.True(cluster.RunUntil(() => cluster.Leader is { } now && now.Status.Raft.TransferTarget.IsNone));
        TestProposal rejected = cluster.Leader.Propose("a");
        Assert.True(cluster.RunUntil(() => rejected.Result is not null));
        Assert.Equal(WriteOutcome.Rejected, rejected.Result!.Value.Outcome);
        Assert.Contains(rejected.Result!.Value.Reason, new[] { RejectReason.DiskFull,
            RejectReason.TransferInProgress, RejectReason.NotLeader });

        foreach (SteppedNode node in cluster.Nodes)
        {
            node.Disk.CapacityBytes = 1L << 40;
        }

        cluster.RunFor(3);
        cluster.Commit(cluster.ElectLeader(), "b");
    }

    private static RejectReason ReasonOf(SteppedCluster cluster, SteppedNode leader)
    {
        TestProposal proposal = leader.Propose(Kilobyte);
        Assert.True(cluster.RunUntil(() => proposal.Result is not null));
        return proposal.Result!.Value.Reason;
    }

    private static int CommitsToNextCheckpoint(SteppedCluster cluster, SteppedNode leader)
    {
        LogId last = leader.Status.CheckpointId;
        int commits = 0;
        while (leader.Status.CheckpointId == last && commits < 100)
        {
            cluster.Commit(leader, Kilobyte);
            cluster.RunFor(0.1);
            commits++;
        }

        return commits;
    }
}
