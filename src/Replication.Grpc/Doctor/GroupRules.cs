using Replication.Grpc.Api.V1;

namespace Replication.Grpc.Doctor;

/// <summary>The rules about one group's leader, fault tolerance and replicas. Pure.</summary>
internal static class GroupRules
{
    private static readonly Finding UnfinishedRestore = new(
        FindingKind.UnfinishedRestore, Severity.Warning,
        "A restored copy is not complete. It serves nothing, and backups leave it out.",
        "If 'replication backup restore-store' is no longer running, repeat it, or run 'replication store delete "
            + "NAME'.")
    { ChangesCluster = true };

    public static IEnumerable<Finding> Check(GroupHealth group) =>
        Leader(group).Concat(Tolerance(group)).Concat(Replicas(group))
            .Concat(GeoRules.Check(group.View, group.Earlier))
            .Concat(IsRestoring(group.View) ? [UnfinishedRestore] : [])
            .Select(finding => finding with { Groups = [group.Name] });

    public static IEnumerable<SkippedCheck> Skipped(GroupHealth group) => group.IsUnchecked
        ? [new("Too few replicas reported to tell whether there is a leader.", false) { Groups = [group.Name] }]
        : [];

    private static bool IsRestoring(GroupReport group) => group is { GeoRole: LinkRole.Standby, Links.Count: 0 };

    private static IEnumerable<Finding> Leader(GroupHealth group)
    {
        if (group.IsUnchecked)
        {
            return group.Members.Select(member => member.NodeId).Where(group.IsLeaderless).Select(node => new Finding(
                FindingKind.UnreachableNode, Severity.Critical, $"Node {node} is running, but knows no leader.",
                "Check its network, and run the doctor with the addresses of the other nodes.")
            { Nodes = [node] });
        }

        return group.HasLeader ? [] : [NoLeader(group)];
    }

    private static Finding NoLeader(GroupHealth group)
    {
        string recovery = group.Record is not null
            ? group.ClusterRecovery ?? RecordRules.RecoveryWithout(group.DownMembers)
            : group.View.Members.Placed
                ? "save the store's remaining data and replace it; see 'Recovery' in the manual."
            : "run 'replication recover-quorum'. Add a new node with 'replication members'.";
        if (group.IsLost && group.Members.Any(member => group.DamageOf(member.NodeId) is not null))
        {
            return LostToDamage(group);
        }

        if (group.IsLost)
        {
            return new(
                FindingKind.NoLeader, Severity.Critical,
                "Its replicas were lost in a quorum recovery, so all calls fail.",
                group.Record is null ? $"To use the store again, {recovery}"
                : group.View.Kind == GroupReport.Types.Kind.StateMachine
                    ? "Give the state machine a new name in the application, or restore the cluster from a backup."
                : "Run 'replication recover --fill GROUP' with a backup. Without one, use --empty instead.");
        }

        (string evidence, string remedy) = group.Members.Any()
            ? ($"No node knows a leader, so writes and linearizable reads fail. {DescribeVoters(group)}",
                "Bring a majority of the voters back, with an application that defines the group, and check the "
                    + "network between them."
                    + (group.DownMembers is [] ? "" : $" If a majority is lost for good, {recovery}"))
            : ("The nodes that responded have not been added to the group.",
                group.Record is null
                    ? "Start the group's members, or add these nodes with 'replication node add ADDRESS'."
                    : "Start the group's members. If it is newly declared, event 5602 in the logs says what it needs.");
        if (group.Members.Any() && group.Members.All(member => group.DamageOf(member.NodeId) is not null))
        {
            remedy = Replication.StorageCorruptedException.WithoutPeer;
        }

        return new(FindingKind.NoLeader, Severity.Critical, evidence, remedy);
    }

    private static Finding LostToDamage(GroupHealth group)
    {
        int[] damaged = [.. group.Members.Select(member => member.NodeId).Where(id => group.DamageOf(id) is not null)];
        bool hasOther = group.Members.Where(member => member.Role != Member.Types.Role.Witness)
            .Select(member => member.NodeId).Except(damaged).Except(group.DownMembers).Any();
        return new(
            FindingKind.NoLeader, Severity.Critical,
            $"A quorum recovery could not continue from a damaged replica, so all calls fail. {DescribeVoters(group)}",
            $"To keep what is intact, stop node {damaged[0]} and run 'replication salvage'."
                + (hasOther ? $" To continue from an older replica, {RecordRules.RecoveryWithout(damaged)}" : ""));
    }

    private static IEnumerable<Finding> Tolerance(GroupHealth group)
    {
        int[] needed = group.NeededNodes;
        if (!group.HasLeader || !group.Members.Any() || (group.Commits && needed.Length == 0))
        {
            yield break;
        }

        CopyRule rule = CopyRule.Parse(group.View.CommitRule);
        string state = group.Commits
            ? $"Writes stop if {(needed.Length == 1 ? "" : "one of ")}{Amounts.Nodes(needed)} fails."
            : "Too few members work to commit a write.";
        string ruleText = rule.Equals(CopyRule.Majority) ? "" : $" The commit rule is '{rule}'.";
        string? repair = HowToRepair(group);
        yield return new(
            FindingKind.NoFaultTolerance, group.Commits ? Severity.Warning : Severity.Critical,
            $"{state} {DescribeVoters(group)}{ruleText}", repair ?? HowToGrow(group))
        { ChangesCluster = repair is null };
    }

    private static string? HowToRepair(GroupHealth group)
    {
        // Beside fewer than three voters, a learner that works would not help.
        Member[] voters = [.. group.Members.Where(member => member.Role != Member.Types.Role.Learner)];
        int[] failed = [.. (voters.Length < 3 ? voters : group.Members).Select(member => member.NodeId)
            .Except(group.WorkingNodes)];
        if (failed.Length > 0 && Array.TrueForAll(failed, group.IsGivenUp) && group.ClusterRecovery is null)
        {
            return "Add nodes with 'replication node add ADDRESS'. Until then, restart no node.";
        }

        if (failed.Length > 0)
        {
            return group.ClusterRecovery is { } recovery
                ? $"Start the members that are down, and restart no other node. If they are lost for good, {recovery}"
                : "Repair or replace the members that do not work. Until then, restart no other node.";
        }

        return group.BrokenPairs is [] ? null : "Restore the connections. Until then, restart no node.";
    }

    private static string HowToGrow(GroupHealth group)
    {
        int voters = group.Members.Count(member => member.Role != Member.Types.Role.Learner);
        return group.View.Members.Placed && !group.LacksNodes
                ? voters < group.IntendedReplicas
                    ? "It lacks some of its replicas. Follow them with 'replication rebalance --status'."
                    : $"Run 'replication store update NAME --replicas {Math.Max(3, voters + 1)}'."
            : group.Record is { Voters: >= 3 } record && record.Pinned.Contains(group.Name)
                ? "Run 'replication store update NAME --replicas all'."
            : voters == 1 && group.Members.Count() == 2
                ? "Add a third node with 'replication node add ADDRESS'. The second is a learner until then."
            : "Add voters with 'replication node add ADDRESS'. Use at least three, and one more than a commit rule "
                + "needs.";
    }

    private static string DescribeVoters(GroupHealth group)
    {
        Member[] voters = [.. group.Members.Where(member => member.Role != Member.Types.Role.Learner)];
        string[] problems =
        [
            .. from member in voters
               let problem = @group.ProblemOf(member)
               where problem is not null
               select $"; node {member.NodeId} {problem}",
        ];
        return $"Working voters: {voters.Length - problems.Length} of {voters.Length}{string.Concat(problems)}"
            + string.Concat(group.BrokenPairs.Select(pair => $"; nodes {pair.Low} and {pair.High} are not connected"))
            + ".";
    }

    private static IEnumerable<Finding> Replicas(GroupHealth group)
    {
        foreach (Member member in group.Members)
        {
            int node = member.NodeId;
            if (group.IsCutOff(node))
            {
                yield return new(
                    FindingKind.UnreachableNode, Severity.Critical,
                    $"Node {node} is running, but has no contact with the leader, "
                        + $"node {group.View.Status.Leader.NodeId}.{group.WhyCutOff(node)}",
                    group.IsNamedAsLost(node)
                        ? "A recovery names it as lost, so the survivors refuse it. Keep clients away from it."
                    : group.IsTooOld(node)
                        ? "It runs a release before 0.5. Stop it, and start this release on the same directory."
                        : "Check the network between the two, and that the node hosts the group. Their logs say why a "
                            + "connection is refused.")
                { Nodes = [node] };
            }

            Finding? shortage = group.ShortageOf(node);
            if (shortage is not null)
            {
                yield return shortage;
            }

            if (group.DamageOf(node) is { } damage)
            {
                yield return DataRules.Damage(node, damage);
            }
            else if (shortage is null && group.LagOf(member) is var (reached, committed, age))
            {
                bool needsSnapshot = group.View.Peers.Any(peer => peer.NodeId == node && peer.NeedsSnapshot);
                yield return new(
                    FindingKind.LaggingReplica, Severity.Warning,
                    $"Node {node} is at entry {reached}, but entry {committed} was committed at least "
                        + $"{Amounts.Of(age)} earlier. The group is now at entry {group.View.Status.CommitIndex}."
                        + (needsSnapshot ? " The node needs a snapshot." : ""),
                    "If the node is new or was down, wait and check again. If the gap grows, check its disk, CPU and "
                        + "network, or lower the write rate.")
                { Nodes = [node] };
            }
        }
    }
}
