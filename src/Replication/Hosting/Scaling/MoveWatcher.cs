using Replication.Errors;
using Replication.Raft.Primitives;

namespace Replication.Hosting.Scaling;

/// <summary>Polls the placement until moves have finished or cannot finish. Thread-safe.</summary>
internal sealed class MoveWatcher(IClusterCalls calls, TimeProvider time)
{
    /// <summary>How long an election, a restart or a lost connection may hold up all remaining moves.</summary>
    public static readonly TimeSpan Patience = TimeSpan.FromSeconds(30);

    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(200);

    /// <summary>Waits until a node is empty, or for all moves if it is none.</summary>
    public async Task<ClusterPlacement> WaitAsync(
        NodeId node, IProgress<ClusterPlacement>? progress, CancellationToken token)
    {
        for (long movableAt = time.GetTimestamp(); ; await Task.Delay(Interval, time, token).ConfigureAwait(false))
        {
            ClusterPlacement now = await ReadCurrentAsync(balance: false, token).ConfigureAwait(false);
            progress?.Report(now);
            MoveInfo[] left =
            [
                .. now.Moves.Concat(now.Pending).Concat(now.Blocked)
                    .Where(move => node.IsNone || move.From == node || move.To == node),
            ];
            if (node.IsNone ? left.Length == 0 && !now.IsRebalancing : IsDrained(now, node))
            {
                return now;
            }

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
        IEnumerable<string> causes = stuck.GroupBy(move => move.Obstacle).Take(3).Select(same =>
            $"'{same.First().Group}'{(same.Count() > 1 ? $" and {same.Count() - 1} more" : "")}: {same.Key}");
        return new(ClusterError.Blocked, node.IsNone
            ? $"Some replicas cannot move. {string.Join(' ', causes)}"
            : $"Node {node} cannot be drained now. {string.Join(' ', causes)} The drain continues when it can, unless "
                + "you cancel it.");
    }
}
