using Replication.Hosting;
using Replication.Primitives;
using Replication.Raft.Primitives;

namespace Replication.Cluster.Placement.Shell;

/// <summary>What a <see cref="MoveWatcher"/> waits for.</summary>
/// <param name="Needs">Tells whether a move serves the goal.</param>
/// <param name="IsMet">Is given the placement and such moves. It throws if someone has withdrawn the goal.</param>
/// <param name="Failure">The first sentence of the error.</param>
/// <param name="Outlook">Its last sentence; null if that depends on the moves.</param>
internal sealed record MoveGoal(
    Func<MoveInfo, bool> Needs, Func<ClusterPlacement, MoveInfo[], bool> IsMet, string Failure, string? Outlook)
{
    public static MoveGoal AllMoves { get; } =
        new(_ => true, (now, left) => left is [] && !now.IsRebalancing, "Some replicas cannot move.", null);

    public static MoveGoal Drain(NodeId node) => new(
        move => move.From == node || move.To == node, (now, _) => IsDrained(now, node),
        $"Node {node} cannot be drained now.", "The drain continues when it can, unless you cancel it.");

    public static MoveGoal Replicas(string store, int count) => new(
        move => PartitionName.StoreOf(move.Group) == store, (now, _) => HasReplicas(now, store, count),
        $"'{store}' has not reached a replica count of {count}.", "The change continues when it can.");

    public static ClusterException StillFull(ClusterNode node) => new(
        ClusterError.Blocked,
        $"Node {node.Id} lacks disk space, and no further move helps. Add a node, enlarge the disk or delete data. A "
            + "store that is on every node can move after 'replication store update NAME --replicas N'.");

    public ClusterException Blocked(MoveInfo[] stuck)
    {
        IEnumerable<string> causes = stuck.Where(move => move.Obstacle is not null).DistinctBy(move => move.Group)
            .GroupBy(move => move.Obstacle, move => move.Group).Take(3)
            .Select(same => $"'{same.First()}'{(same.Count() > 1 ? $" and {same.Count() - 1} more" : "")}: {same.Key}")
            .DefaultIfEmpty("No move makes progress. Run 'replication doctor' to find the cause.");
        string outlook =
            Outlook ?? (stuck.Any(move => !move.To.IsNone) ? "The planned moves continue when they can." : "");
        return new(ClusterError.Blocked, $"{Failure} {string.Join(' ', causes)} {outlook}".TrimEnd());
    }

    private static bool IsDrained(ClusterPlacement placement, NodeId node) =>
        placement.Nodes.FirstOrDefault(each => each.Id == node) switch
        {
            null => !placement.Groups.Any(group => group.Nodes.Contains(node)),
            { Replicas: 0 } => true,
            { IsDraining: true } => false,
            _ => throw new ClusterException(ClusterError.Canceled, $"The drain of node {node} was canceled."),
        };

    private static bool HasReplicas(ClusterPlacement placement, string store, int count)
    {
        GroupPlacement[] groups = [.. placement.Groups.Where(group => group.Store == store)];
        if (groups is [] || groups[0].Replicas != count)
        {
            throw new ClusterException(
                ClusterError.Canceled, $"'{store}' was deleted or given another replica count during this call.");
        }

        // A cancelled move may still complete. Only one with both a source and a target keeps the count.
        return groups.All(group => group.Nodes.Count == count) && !placement.Moves.Any(move =>
            (move.From.IsNone || move.To.IsNone) && PartitionName.StoreOf(move.Group) == store);
    }
}
