using Replication.Cluster.Nodes.Shell;
using Replication.Hosting;
using Replication.Raft.Primitives;

namespace Replication.Cluster.Placement.Shell;

/// <summary>Polls the placement until moves have finished or cannot finish. Thread-safe.</summary>
internal sealed class MoveWatcher(IClusterCalls calls, TimeProvider time)
{
    /// <summary>How long an election, a restart or a lost connection may hold up all remaining moves.</summary>
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(30);

    // Moves that are abandoned and started again show an obstacle only some of the time.
    private static readonly TimeSpan MaxStandstill = TimeSpan.FromMinutes(2);

    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(200);

    /// <summary>Waits until a node is empty, or for all moves if it is none.</summary>
    public Task<ClusterPlacement> WaitAsync(
        NodeId node, IProgress<ClusterPlacement>? progress, CancellationToken token) =>
        WaitAsync(node.IsNone ? MoveGoal.AllMoves : MoveGoal.Drain(node), progress, token);

    public async Task<ClusterPlacement> WaitAsync(
        MoveGoal goal, IProgress<ClusterPlacement>? progress, CancellationToken token)
    {
        (long completed, TimeSpan standstill, long seenAt) = (-1, TimeSpan.Zero, time.GetTimestamp());
        for (long movableAt = time.GetTimestamp(); ; await Task.Delay(Interval, time, token).ConfigureAwait(false))
        {
            ClusterPlacement now = await ReadCurrentAsync(balance: false, token).ConfigureAwait(false);
            progress?.Report(now);
            MoveInfo[] left = [.. now.Moves.Concat(now.Pending).Concat(BlockedOf(now)).Where(goal.Needs)];
            if (goal.IsMet(now, left))
            {
                return now;
            }

            standstill = now.CompletedMoves != completed ? TimeSpan.Zero
                : now.Moves.Any(move => move.IsCopying) ? standstill
                : standstill + time.GetElapsedTime(seenAt);
            (completed, seenAt) = (now.CompletedMoves, time.GetTimestamp());
            if (standstill >= MaxStandstill)
            {
                throw goal.Blocked(left);
            }

            // Each read runs the planner, so a large cluster is asked less often.
            await Task.Delay(Interval * (now.Groups.Count / 200), time, token).ConfigureAwait(false);

            // Stuck moves may occupy the slots that the pending ones wait for.
            MoveInfo[] stuck = AreStuck(left) ? left : AreStuck(now.Moves) ? [.. now.Moves] : [];
            bool isCertain = now is { Moves: [], Pending: [] } && now.Nodes.All(n => n.IsReachable || n.IsDraining)
                && stuck.All(move => move.To.IsNone) && !now.Nodes.Any(n => n.IsDiskFull);
            if (stuck.Length == 0)
            {
                movableAt = time.GetTimestamp();
            }
            else if (time.GetElapsedTime(movableAt) >= (isCertain ? 5 * Interval : Patience))
            {
                throw goal.Blocked(stuck);
            }
        }
    }

    /// <summary>Checks the result of a rebalance, and returns the moves that another one would make.</summary>
    /// <exception cref="ClusterException">There are none, but a replica is blocked or a disk stays full.</exception>
    public async Task<IReadOnlyList<MoveInfo>> CheckBalanceAsync(CancellationToken token)
    {
        for (long start = time.GetTimestamp(); ; await Task.Delay(Interval, time, token).ConfigureAwait(false))
        {
            ClusterPlacement now = await ReadCurrentAsync(balance: true, token).ConfigureAwait(false);
            MoveInfo[] blocked = [.. BlockedOf(now)];
            ClusterNode? full = now.Nodes.FirstOrDefault(node =>
                node is { IsDiskFull: true, IsReachable: true, IsDraining: false, Member.IsWitness: false });
            if (now.Pending.Count > 0 || now.Groups.Count == 0 || (full is null && blocked is []))
            {
                return now.Pending;
            }

            // A node frees its space a little after the last move.
            if (full is null || time.GetElapsedTime(start) >= Patience)
            {
                throw blocked is [] ? MoveGoal.StillFull(full!) : MoveGoal.AllMoves.Blocked(blocked);
            }
        }
    }

    public async Task<ClusterPlacement> ReadCurrentAsync(bool balance, CancellationToken token)
    {
        for (long start = time.GetTimestamp(); ; await Task.Delay(Interval, time, token).ConfigureAwait(false))
        {
            try
            {
                return await calls.ReadAsync(balance, token).ConfigureAwait(false);
            }
            catch (QuorumUnavailableException) when (time.GetElapsedTime(start) < Patience)
            {
                // The moves continue after an election, and so does the wait.
            }
        }
    }

    // A group that is on every node of a small cluster is balanced, although it wants more replicas.
    private static IEnumerable<MoveInfo> BlockedOf(ClusterPlacement placement)
    {
        NodeId[] nodes = [.. placement.Nodes.Where(node => !node.Member.IsWitness).Select(node => node.Id)];
        HashSet<string> everywhere =
            [.. placement.Groups.Where(group => nodes.All(group.Nodes.Contains)).Select(group => group.Group)];
        return placement.Blocked.Where(move =>
            !move.From.IsNone || move.Reason == MoveReason.SurplusReplica || !everywhere.Contains(move.Group));
    }

    private static bool AreStuck(IReadOnlyList<MoveInfo> moves) =>
        moves.Count > 0 && moves.All(move => move.Obstacle is not null);
}
