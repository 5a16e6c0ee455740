using Replication.Groups;
using Replication.Groups.Scheduling;
using Replication.Raft.Primitives;

namespace Replication.Tests.Groups;

public sealed class OverloadTests
{
    private const string Renewal = "renew";

    // So many writes of 60 KB fill a group's first window of 2 MiB.
    private const int LargeInWindow = 35;

    private static readonly string Kilobyte = new('x', 1000);

    [Fact]
    public void A_renewal_passes_a_full_forward_window()
    {
        // So small that even a renewal would count.
        SteppedCluster cluster = Start(new(), forwardedBytes: 32);
        SteppedNode node = cluster.Follower;
        var window = node.Executor.Turn.Memory.Forwards.Of(node.Group.Status.Raft.Leader);
        window.Add(32);
        TestProposal write = node.Propose(Kilobyte);

        cluster.Commit(node, Renewal);

        Assert.Equal([Renewal], cluster.Leader.Machine.Commands);
        window.Add(-32);
        cluster.RunFor(1);
        Assert.Equal((true, 0L), (write.IsCommitted, window.Bytes));
    }

    [Fact]
    public void Without_a_backlog_all_writes_keep_their_order()
    {
        SteppedCluster cluster = Start(new());
        string[] commands = ["a", Renewal, "b", "c", Renewal, "d"];
        Array.ForEach(commands, command => cluster.Leader.Propose(command));
        cluster.RunFor(1);
        Assert.Equal(commands, cluster.Leader.Machine.Commands);
    }

    [Theory, InlineData(false), InlineData(true)]
    public void A_renewal_passes_a_full_and_stalled_queue_and_takes_no_write_along(bool isForwarded)
    {
        SteppedCluster cluster =
            Start(new() { CheckpointLogBytes = 10_000, PendingBytesMax = 3000, WaitingBytesMax = 10_000 });
        SteppedNode leader = Stall(cluster);
        SteppedNode node = isForwarded ? cluster.Follower : leader;
        TestProposal[] writes = [.. Enumerable.Range(0, 11).Select(i => node.Propose(i + Kilobyte))];

        cluster.Commit(node, Renewal);

        Assert.Equal(RejectReason.Overloaded, writes[10].Result?.Reason);
        Assert.Equal(["stall", Renewal], leader.Machine.Commands);
        leader.IsBackgroundStalled = false;
        cluster.RunFor(1);
        Assert.Equal(writes[..10].Select(write => write.Text), leader.Machine.Commands.Skip(2));
    }

    [Fact]
    public void A_renewal_waits_for_a_few_batches_however_many_writes_are_not_applied()
    {
        SteppedCluster cluster = Start(new() { ApplyEntriesMax = 16 }, nodes: 1);
        SteppedNode leader = cluster.Leader;
        leader.FlushTime = TimeSpan.Zero;
        Array.ForEach(new int[40_000], _ => leader.Propose("w"));
        Assert.True(cluster.RunUntil(() => leader.Machine.Commands.Count > 500));

        cluster.Commit(leader, Renewal);

        Assert.InRange(leader.Machine.Commands.Count, 500, 4 * GroupSettings.ProposeEntriesMax);
    }

    [Fact]
    public void Steady_renewals_do_not_keep_out_a_write_that_needs_all_the_room()
    {
        SteppedCluster cluster = Start(new() { PendingBytesMax = 500 });
        cluster.Leader.Propose(Renewal);
        TestProposal large = cluster.Leader.Propose(Kilobyte);
        for (int i = 0; i < 200; i++)
        {
            cluster.Leader.Propose(Renewal);
            cluster.RunFor(0.0002);
        }

        Assert.True(large.IsCommitted);
    }

    [Fact]
    public void A_write_that_finds_room_just_before_its_timeout_is_rejected_in_favor_of_later_ones()
    {
        SteppedCluster cluster = Start(new() { CheckpointLogBytes = 10_000 });
        SteppedNode leader = Stall(cluster);
        TestProposal old = leader.Propose("old");
        cluster.RunFor(5);
        leader.Propose("young");
        cluster.RunFor(4.9);
        leader.IsBackgroundStalled = false;
        cluster.RunFor(1);

        Assert.Equal(RejectReason.Overloaded, old.Result?.Reason);
        Assert.Equal(["stall", "young"], leader.Machine.Commands);
    }

    [Theory, InlineData(false), InlineData(true)]
    public void Large_writes_that_a_stalled_group_cannot_take_are_rejected_and_in_no_log(bool isForwarded)
    {
        SteppedCluster cluster = Start(new());
        SteppedNode node = isForwarded ? cluster.Follower : cluster.Leader;
        cluster.Nodes.ToList().ForEach(each => each.IsFlushStalled = true);

        TestProposal[] writes = ProposeLarge(node);
        cluster.RunFor(11);
        cluster.Nodes.ToList().ForEach(each => each.IsFlushStalled = false);
        cluster.RunFor(2);

        Assert.All(writes[LargeInWindow..], write => Assert.Equal(WriteOutcome.Rejected, write.Result?.Outcome));
        Assert.Equal(LargeInWindow, cluster.Leader.Machine.Commands.Count);
    }

    [Theory, InlineData(0.1, false), InlineData(1, true)]
    public void A_small_write_passes_large_ones_only_after_they_have_waited(double seconds, bool passes)
    {
        SteppedCluster cluster = Start(new());
        SteppedNode node = cluster.Follower;
        cluster.Nodes.ToList().ForEach(each => each.IsFlushStalled = true);
        TestProposal[] writes = ProposeLarge(node);
        cluster.RunFor(seconds);

        node.Propose("s");
        cluster.RunFor(0.01);
        cluster.Nodes.ToList().ForEach(each => each.IsFlushStalled = false);
        cluster.RunFor(2);

        Assert.Equal(passes ? LargeInWindow : writes.Length, node.Machine.Commands.ToList().IndexOf("s"));
        Assert.All(writes, write => Assert.True(write.IsCommitted));
    }

    [Fact]
    public void While_other_groups_hold_the_memory_an_idle_group_takes_only_small_writes()
    {
        SteppedCluster cluster = Start(new(), waitingBytes: 100_000);
        SteppedNode leader = cluster.Leader;
        long others = 0;
        leader.Executor.Turn.Memory.Pending.Update(ref others, 150_000);

        TestProposal large = leader.Propose(new string('x', 5000));
        cluster.Commit(leader, "small");
        Assert.Equal(RejectReason.Overloaded, large.Result?.Reason);

        leader.Executor.Turn.Memory.Pending.Update(ref others, 0);
        cluster.Commit(leader, large.Text);
        Assert.Equal(0, leader.Executor.Turn.Memory.Waiting.Bytes);
    }

    [Fact]
    public void A_group_that_lost_its_quorum_counts_apart_and_sends_further_writes_elsewhere()
    {
        SteppedCluster cluster = Start(new(), waitingBytes: 100_000);
        SteppedNode node = cluster.Leader;
        var memory = node.Executor.Turn.Memory;
        cluster.Isolate(node);
        node.Propose(new string('x', 60_000));
        cluster.RunFor(5);

        TestProposal further = node.Propose(Kilobyte);
        cluster.RunFor(0.01);

        Assert.Equal(RejectReason.NotLeader, further.Result?.Reason);
        Assert.Equal((0, 60_000), (memory.Pending.Bytes, memory.Leaderless.Bytes));
        cluster.Heal();
        cluster.RunFor(5);
        Assert.Equal(0, memory.Leaderless.Bytes);
    }

    [Theory, InlineData(150_000, 3), InlineData(175_000, 3), InlineData(200_000, 0)]
    public void Groups_without_a_quorum_leave_the_others_room_up_to_a_hard_limit(long held, int accepted)
    {
        SteppedCluster cluster = Start(new(), waitingBytes: 100_000);
        long others = 0;
        cluster.Leader.Executor.Turn.Memory.Leaderless.Update(ref others, held);

        TestProposal[] writes = [.. new int[6].Select(_ => cluster.Leader.Propose(new string('x', 10_000)))];
        cluster.RunFor(1);

        Assert.Equal(accepted, writes.Count(write => write.IsCommitted));
    }

    [Fact]
    public void Reads_are_refused_when_they_pile_up_but_not_in_a_burst()
    {
        SteppedCluster cluster = Start(new());
        SteppedNode node = cluster.Follower;
        cluster.Isolate(node);
        cluster.RunFor(5);
        TestRead[] burst = [.. Enumerable.Range(0, GroupSettings.WaitingMax + 1).Select(_ => node.Read())];
        cluster.RunFor(1.5);
        TestRead late = node.Read();
        cluster.Heal();
        cluster.RunFor(3);

        Assert.Equal(RejectReason.Overloaded, (late.Error as Replication.QuorumUnavailableException)?.Reason);
        Assert.DoesNotContain(burst, read => read.Position is null);
    }

    [Theory, InlineData(1, 100, 216), InlineData(1000, 5000, 10_200)]
    public void Pauses_after_conflicts_grow_with_the_time_of_an_attempt(int attempt, int min, int max)
    {
        Backoff backoff = new(2, 200);
        TimeSpan longest =
            Enumerable.Range(0, 200).Max(_ => backoff.NextConflictDelay(TimeSpan.FromMilliseconds(attempt)));
        Assert.InRange(longest.TotalMilliseconds, min, max);
    }

    private static SteppedCluster Start(
        GroupSettings settings, int nodes = 3, long waitingBytes = long.MaxValue, long forwardedBytes = long.MaxValue)
    {
        SteppedCluster cluster =
            new(nodes: nodes, settings: _ => settings) { Duties = new Renewals(), MaxWaitingBytes = waitingBytes };
        cluster.MaxForwardedBytes = forwardedBytes;
        foreach (SteppedNode node in cluster.Nodes)
        {
            node.Kill();
            node.Start();
        }

        cluster.ElectLeader();
        cluster.RunFor(0.2);
        return cluster;
    }

    private static TestProposal[] ProposeLarge(SteppedNode node) =>
        [.. Enumerable.Range(0, LargeInWindow + 5).Select(i => node.Propose(i + new string('x', 60_000)))];

    // Writes wait from now on, because a checkpoint is overdue.
    private static SteppedNode Stall(SteppedCluster cluster)
    {
        SteppedNode leader = cluster.Leader;
        leader.IsBackgroundStalled = true;
        leader.Machine.UnwrittenBytesPerCommand = 50_000;
        cluster.Commit(leader, "stall");
        return leader;
    }

    private sealed class Renewals : IGroupDuties
    {
        public bool AwaitsFormat => false;

        public bool IsUrgent(ReadOnlySpan<byte> payload) => payload.SequenceEqual("renew"u8);

        public Instant Run(ReplicaGroup group, TurnContext turn) => Instant.Never;

        public bool HoldsWrites(ReplicaGroup group, TurnContext turn) => false;

        public bool Ignores(ReplicaGroup group, TurnContext turn, NodeId peer) => false;

        public (HybridTimestamp After, bool IsTentative) Inspect(ReadOnlyMemory<byte> payload) => default;
    }
}
