using Replication.Errors;
using Replication.Raft.Primitives;

namespace Replication.Hosting.Scaling;

/// <summary>Polls the placement until moves have finished or cannot finish. Thread-safe.</summary>
internal sealed class MoveWatcher(IClusterCalls calls, TimeProvider time)
{
    /// <summary>How long an election, a restart or a lost connection may hold up all remaining moves.</summary>
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(30);

    // Moves that are abandoned and started again show an obstacle only some of the time.
    private static readonly TimeSpan MaxStandstill = TimeSpan.FromMinutes(2);

    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(200);

    /// <summary>Waits until a node is empty, or for all moves if it is none.</summary>
    public async Task<ClusterPlacement> WaitAsync(
        NodeId node, IProgress<ClusterPlacement>? progress, CancellationToken token)
    {
        (long completed, TimeSpan standstill, long seenAt) = (-1, TimeSpan.Zero, time.GetTimestamp());
        for (long movableAt = time.GetTimestamp(); ; await Task.Delay(Interval, time, token).ConfigureAwait(false))
        {
            ClusterPlacement now = await ReadCurrentAsync(balance: false, token).ConfigureAwait(false);
            progress?.Report(now);
            MoveInfo[] left =
            [
                .. now.Moves.Concat(now.Pending).Concat(BlockedOf(now))
                    .Where(move => node.IsNone || move.From == node || move.To == node),
            ];
            if (node.IsNone ? left.Length == 0 && !now.IsRebalancing : IsDrained(now, node))
            {
                return now;
            }

            standstill = now.CompletedMoves != completed ? TimeSpan.Zero
                : now.Moves.Any(move => move.IsCopying) ? standstill
                : standstill + time.GetElapsedTime(seenAt);
            (completed, seenAt) = (now.CompletedMoves, time.GetTimestamp());
            if (standstill >= MaxStandstill)
            {
                throw Blocked(left, node);
            }

            // Each read runs the planner, so a large cluster is asked less often.
            await Task.Delay(Interval * (now.Groups.Count / 200), time, token).ConfigureAwait(false);

            // Stuck moves may occupy the slots that the pending ones wait for.
            MoveInfo[] stuck = AreStuck(left) ? left : AreStuck(now.Moves) ? [.. now.Moves] : [];
            bool isCertain = now is { Moves: [], Pending: [] } && now.Nodes.All(n => n.IsReachable || n.IsDraining)
                && stuck.All(move => move.To.IsNone);
            if (stuck.Length == 0)
            {
                movableAt = time.GetTimestamp();
            }
            else if (time.GetElapsedTime(movableAt) >= (isCertain ? 5 * Interval : Patience))
            {
                throw Blocked(stuck, node);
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
        return placement.Blocked.Where(move => !move.From.IsNone || !everywhere.Contains(move.Group));
    }

    private static bool AreStuck(IReadOnlyList<MoveInfo> moves) =>
        moves.Count > 0 && moves.All(move => move.Obstacle is not null);

    private static bool IsDrained(ClusterPlacement placement, NodeId node) =>
        placement.Nodes.FirstOrDefault(each => each.Id == node) switch
        {
            null => !placement.Groups.Any(group => group.Nodes.Contains(node)),
            { Replicas: 0 } => true,
            { IsDraining: true } => false,
            _ => throw new ClusterException(ClusterError.Canceled, $"The drain of node {node} was canceled."),
        };

    private static ClusterException Blocked(MoveInfo[] stuck, NodeId node)
    {
        IEnumerable<string> causes = stuck.Where(move => move.Obstacle is not null).DistinctBy(move => move.Group)
            .GroupBy(move => move.Obstacle, move => move.Group).Take(3)
            .Select(same => $"'{same.First()}'{(same.Count() > 1 ? $" and {same.Count() - 1} more" : "")}: {same.Key}")
            .DefaultIfEmpty("No move makes progress. Run 'replication doctor' to find the cause.");
        return new(ClusterError.Blocked, node.IsNone
            ? $"Some replicas cannot move. {string.Join(' ', causes)}"
                + (stuck.Any(move => !move.To.IsNone) ? " The planned moves continue when they can." : "")
            : $"Node {node} cannot be drained now. {string.Join(' ', causes)} The drain continues when it can, unless "
                + "you cancel it.");
    }
}
