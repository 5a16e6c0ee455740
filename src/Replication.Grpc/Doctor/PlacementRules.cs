using Replication.Grpc.Surveys;
using Replication.Hosting;
using Replication.Raft;
using Replication.Raft.Primitives;

namespace Replication.Grpc.Doctor;

/// <summary>The rules about placed replicas and their moves. A state must show in both surveys. Pure.</summary>
internal static class PlacementRules
{
    public static IEnumerable<Finding> Check(Survey before, Survey after, IReadOnlyList<GroupHealth> groups)
    {
        HashSet<string> names = [.. groups.Select(group => group.Name)];
        return FindingsOf(after, names).IntersectBy(FindingsOf(before, names).Select(KeyOf), KeyOf);

        static (string, string) KeyOf(Finding finding) => (finding.Evidence, string.Concat(finding.Groups));
    }

    private static IEnumerable<Finding> FindingsOf(Survey survey, HashSet<string> names) =>
        Quorum(survey).Concat(Copies(survey)).Concat(Moves(survey.Placement)).Concat(Room(survey, names))
            .Concat(RecordRules.RecoveryOf(survey) is null ? Balance(survey.Placement, names) : [])
            .Where(finding => finding.Groups.All(names.Contains));

    // A node that only the surveyor cannot reach still works.
    private static bool Works(Survey survey, NodeId node) => !survey.IsDown(node.Value);

    private static IEnumerable<Finding> Quorum(Survey survey)
    {
        ClusterNode[] voters = [.. survey.Placement.Nodes.Where(node => node.Role != MemberRole.Learner)];
        int[] down = [.. voters.Where(node => !Works(survey, node.Id)).Select(node => node.Id.Value)];
        if (down.Length > 0 && 2 * down.Length >= voters.Length)
        {
            yield return new(
                FindingKind.NoCatalogQuorum, Severity.Critical,
                $"Working voters of the catalog: {voters.Length - down.Length} of {voters.Length}. No replica can "
                    + "move, and no store can be created or deleted.",
                "Bring a majority of the voters back. 'replication node list' shows them. If they are lost for good, "
                    + RecordRules.RecoveryOf(survey))
            { Nodes = down };
        }
    }

    private static IEnumerable<Finding> Copies(Survey survey) =>
        from placed in survey.Placement.Groups
        let down = placed.Nodes.Where(node => !Works(survey, node)).Select(node => node.Value).ToArray()
        let working = placed.Nodes.Count - down.Length
        where working > 0 && working < placed.Replicas
        select new Finding(
            FindingKind.UnderReplicated, Severity.Warning,
            $"Working replicas: {working} of {placed.Replicas}."
                + (down.Length > 0 ? $" No response from {Amounts.Nodes(down)}." : ""),
            !Array.TrueForAll(down, survey.IsGivenUp)
                ? HowToRepair(survey, placed, down)
                : $"{HowToGrow(survey, placed)} The missing replicas are then created automatically.")
        { Nodes = down, Groups = [placed.Group] };

    // Only a group with a majority can replace a replica.
    private static string HowToRepair(Survey survey, GroupPlacement placed, int[] down)
    {
        bool hasMajority = placed.Nodes.Count > 2 * down.Length;
        int[] stopped = Array.FindAll(down, node => !survey.IsGivenUp(node));
        string subject = stopped.Length == down.Length ? "the node" : Amounts.Nodes(stopped);
        return $"Start {subject}. If it is lost for good, "
            + (RecordRules.RecoveryOf(survey) ?? (RecordRules.RecordOf(survey) is not null, hasMajority) switch
            {
                (true, true) => $"run 'replication node replace {stopped[0]} ADDRESS'"
                    + (HasSpareNode(survey, placed) ? ", or 'node drain' to do without it." : "."),
                (true, false) => RecordRules.RecoveryWithout(stopped),
                (false, true) => $"replace its replicas with 'replication node drain {stopped[0]}'.",
                (false, false) => "see 'Recovery' in the manual.",
            });
    }

    private static bool HasSpareNode(Survey survey, GroupPlacement placed) => survey.Placement.Nodes.Any(node =>
        !node.Member.IsWitness && !node.IsDraining && Works(survey, node.Id) && !placed.Nodes.Contains(node.Id));

    private static string HowToGrow(Survey survey, GroupPlacement placed)
    {
        int[] down =
        [
            .. survey.Placement.Nodes
                .Where(node => !node.Member.IsWitness && !node.IsDraining && !Works(survey, node.Id))
                .Select(node => node.Id.Value).Where(node => !survey.IsGivenUp(node)),
        ];
        MoveInfo? blocked = survey.Placement.Blocked.FirstOrDefault(
            move => move.Group == placed.Group && move.Reason == MoveReason.MissingReplica);
        return down.Length > 0
                ? $"Start {Amounts.Nodes(down)}; during a restore, restore each one's share first."
            : blocked?.Obstacle is { } obstacle && HasSpareNode(survey, placed)
                ? $"{obstacle} To add a node, run 'replication node add ADDRESS'."
            : "Add nodes with 'replication node add ADDRESS'.";
    }

    private static IEnumerable<Finding> Moves(ClusterPlacement placement)
    {
        foreach (MoveInfo move in placement.Moves.Where(move => move.Obstacle is not null))
        {
            yield return new(
                FindingKind.StuckMove, Severity.Warning,
                $"A move{(move.To.IsNone ? "" : $" to node {move.To}")} cannot proceed. {move.Obstacle}",
                "Remove the cause, and the move continues."
                    + (move.To.IsNone ? "" : " To give up on its target, drain that node."))
            { Groups = [move.Group], ChangesCluster = true };
        }

        foreach (MoveInfo move in placement.Blocked.Concat(placement.Pending))
        {
            bool isDrain = placement.Nodes.Any(node => node.Id == move.From && node.IsDraining);
            if (isDrain && move.Obstacle is not null)
            {
                yield return new(
                    FindingKind.BlockedDrain, Severity.Warning, $"Node {move.From} cannot be drained. {move.Obstacle}",
                    $"Remove the cause, or run 'replication node drain {move.From} --cancel'.")
                { Nodes = [move.From.Value], Groups = [move.Group], ChangesCluster = true };
            }
            else if (move.Reason == MoveReason.Residency)
            {
                yield return new(
                    FindingKind.MisplacedReplica, Severity.Warning,
                    $"A residency rule forbids the replica on node {move.From}.",
                    move.Obstacle ?? "Run 'replication rebalance'.")
                { Nodes = [move.From.Value], Groups = [move.Group], ChangesCluster = true };
            }
            else if (move is { Reason: MoveReason.SurplusReplica, Obstacle: { } obstacle })
            {
                yield return new(
                    FindingKind.StuckMove, Severity.Warning, $"A surplus replica cannot be removed. {obstacle}",
                    "Remove the cause, or raise the count again with 'replication store update NAME --replicas N'.")
                { Groups = [move.Group], ChangesCluster = true };
            }
        }
    }

    private static IEnumerable<Finding> Room(Survey survey, HashSet<string> names)
    {
        foreach (ClusterNode node in survey.Placement.Nodes.Where(node => !node.IsDraining && !node.Member.IsWitness))
        {
            MoveInfo? smallest = survey.Placement.WithoutRoom
                .Where(move => move.To == node.Id && names.Contains(move.Group)).MinBy(move => move.Bytes);

            // A disk that is nearly full has its own finding. One that deleted a copy which did not fit looks fine.
            bool hasFailedCopy = node.IsDiskFull && survey.Find(node.Id.Value)?.Report is { } report
                && report.DiskAvailableBytes >= 2 * report.DiskReserveBytes;
            if (smallest is not null || hasFailedCopy)
            {
                string space = smallest is null ? "Free or add space on its volume, and wait five minutes."
                    : $"Give its volume {Amounts.Bytes(2.0 * smallest.Bytes)} or more of free space above the reserve.";
                yield return new(
                    FindingKind.NoRoomForReplica, Severity.Warning,
                    smallest is null
                        ? $"Node {node.Id} gets no replicas, because it recently lacked disk space."
                        : $"Node {node.Id} gets less than its share of replicas, because it lacks disk space.",
                    $"{space} Then run 'replication rebalance'.")
                { Nodes = [node.Id.Value], ChangesCluster = true, Meanwhile = space };
            }
        }
    }

    private static IEnumerable<Finding> Balance(ClusterPlacement placement, HashSet<string> names)
    {
        int moves = placement.Pending.Count(
            move => move.Reason is MoveReason.Balance or MoveReason.RegionSpread && names.Contains(move.Group));
        int[] loads = [.. placement.Nodes.Where(n => !n.IsDraining && !n.Member.IsWitness).Select(n => n.Replicas)];

        // A drain often leaves even nodes one move short of the best spread of a store.
        bool isEven = loads.Length == 0
            || (placement.Pending is [{ Reason: MoveReason.Balance }] && loads.Max() - loads.Min() <= 1);
        if (moves > 0 && placement is { IsRebalancing: false, Moves: [] } && !isEven)
        {
            yield return new(
                FindingKind.Imbalance, Severity.Warning,
                $"The nodes hold {loads.Min()} to {loads.Max()} placed replicas each. Moving {moves} would spread "
                    + "the stores more evenly over nodes and regions.",
                "Run 'replication rebalance'. Add --dry-run to see the moves first.")
            { ChangesCluster = true };
        }
    }
}
