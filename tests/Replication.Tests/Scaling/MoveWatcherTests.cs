using Replication.Cluster.Nodes.Shell;
using Replication.Hosting;
using Replication.Raft;
using Replication.Raft.Primitives;

namespace Replication.Tests.Scaling;

[Trait("Size", "Large")]
public sealed class MoveWatcherTests
{
    private static readonly ClusterNode Node =
        new(new(new(1), new("http://127.0.0.1:1")), MemberRole.Voter) { IsDraining = true, Replicas = 1 };

    private static readonly MoveInfo Move = new("a", Node.Id, new(2), MoveReason.Drain);
    private static readonly ClusterPlacement Copying =
        new() { Nodes = [Node], Moves = [Move with { IsCopying = true }] };

    private static readonly ClusterPlacement Stuck = Copying with { Moves = [Move with { Obstacle = "No majority." }] };
    private static readonly ClusterPlacement Done = new() { Nodes = [Node with { Replicas = 0 }] };

    [Fact]
    public async Task A_drain_outlasts_a_slow_copy_an_election_and_a_short_obstacle() =>
        Assert.Same(
            Done, await Play([.. Enumerable.Repeat(Copying, 6), null, Copying, Stuck, Done]).DrainNodeAsync(Node.Id));

    [Fact]
    public Task A_move_that_never_starts_to_copy_ends_the_wait() => Assert.ThrowsAsync<ClusterException>(
        () => Play([.. Enumerable.Repeat(Copying with { Moves = [Move] }, 7), Done]).DrainNodeAsync(Node.Id));

    [Fact]
    public async Task A_drain_that_stays_stuck_says_why()
    {
        var error = await Assert.ThrowsAsync<ClusterException>(() => Play(Stuck, Stuck, Done).DrainNodeAsync(Node.Id));

        Assert.Contains("'a': No majority.", error.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_cancellation_by_another_caller_is_no_success()
    {
        ClusterPlacement ended = new() { Nodes = [Node with { IsDraining = false }], WasRebalanceCanceled = true };

        var drain = await Assert.ThrowsAsync<ClusterException>(() => Play(ended).DrainNodeAsync(Node.Id));
        var rebalance = await Assert.ThrowsAsync<ClusterException>(() => Play(ended).RebalanceAsync());

        Assert.Equal((ClusterError.Canceled, ClusterError.Canceled), (drain.Error, rebalance.Error));
    }

    [Fact]
    public async Task Without_a_quorum_the_placement_is_stale_and_a_wait_fails()
    {
        Assert.Same(Done, await Play(null, Done).GetPlacementAsync());
        await Assert.ThrowsAsync<QuorumUnavailableException>(() => Play(null, null, Done).WaitForMovesAsync());
    }

    [Fact]
    public async Task A_rebalance_succeeds_only_once_no_disk_is_full_and_no_replica_is_blocked()
    {
        ClusterNode active = Node with { IsDraining = false, IsReachable = true };
        ClusterPlacement fine = new() { Nodes = [active], Groups = [new("a", [Node.Id])] };
        ClusterPlacement full = fine with { Nodes = [active with { IsDiskFull = true }] };
        ClusterPlacement forbidden = fine with { Blocked = [Move with { To = default, Obstacle = "Forbidden." }] };

        Assert.Same(full, await Play(full, full, fine).RebalanceAsync());
        var space = await Assert.ThrowsAsync<ClusterException>(() => Play(full, full, full).RebalanceAsync());
        var rule = await Assert.ThrowsAsync<ClusterException>(() => Play(fine, forbidden).RebalanceAsync());

        Assert.Contains("Node 1 lacks disk space", space.Message, StringComparison.Ordinal);
        Assert.Contains("'a': Forbidden.", rule.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void The_estimate_covers_the_pending_moves_at_the_rate_of_the_running_ones()
    {
        MoveInfo running = Move with { Bytes = 100, CopiedBytes = 40, BytesPerSecond = 10 };
        ClusterPlacement now = new() { Moves = [running, running], Pending = [Move with { Bytes = 80 }] };

        Assert.Equal(TimeSpan.FromSeconds(6), running.EstimatedTimeLeft);
        Assert.Equal(TimeSpan.FromSeconds(10), now.EstimatedTimeLeft);
        Assert.Null((now with { Moves = [] }).EstimatedTimeLeft);
    }

    private static ClusterAdmin Play(params ClusterPlacement?[] states)
    {
        Script script = new(states);
        return new(script, null!, script);
    }

    /// <summary>Returns one state per read, 20 s apart. Null stands for a lost quorum.</summary>
    private sealed class Script(ClusterPlacement?[] states) : TimeProvider, IClusterCalls
    {
        private int _reads;

        public override long GetTimestamp() => _reads * 20 * TimestampFrequency;

        public Task<ClusterPlacement> ReadAsync(bool balance, CancellationToken token) =>
            Task.FromResult(states[_reads++] ?? throw new QuorumUnavailableException("", default, default));

        public Task<ClusterPlacement> ReadStaleAsync(CancellationToken token) => ReadAsync(false, token);

        public Task AddAsync(ClusterMember node, CancellationToken token) => throw new NotSupportedException();

        public Task<bool> RemoveAsync(NodeId node, CancellationToken token) => throw new NotSupportedException();

        public Task ChangeAsync(MembershipChange change, CancellationToken token) => throw new NotSupportedException();

        public Task SetDrainingAsync(NodeId node, bool isDraining, CancellationToken token) => Task.CompletedTask;

        public Task SetRebalancingAsync(bool isRebalancing, CancellationToken token) => Task.CompletedTask;
    }
}
