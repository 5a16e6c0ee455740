using Replication.Cluster.Levels;
using Replication.Cluster.Placement.Planning;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Surveys;
using MemberRole = Replication.Raft.MemberRole;

namespace Replication.Grpc.Doctor;

/// <summary>The rules about the cluster's record. A state must show in both surveys. Pure.</summary>
internal static class RecordRules
{
    // A new cluster waits a moment for absent founders.
    private const long StartMs = 15_000;

    public static IEnumerable<Finding> Check(Survey before, Survey after, IReadOnlyList<GroupHealth> groups)
    {
        // The finding about mixed versions has the same remedy.
        bool isExplained = after.Nodes.Select(node => node.Report?.Protocol).OfType<int>().Distinct().Count() > 1;
        HashSet<string> excluded =
            [.. after.Groups.Select(group => group.Status.Group).Except(groups.Select(group => group.Name))];
        return FindingsOf(after).IntersectBy(FindingsOf(before).Select(each => each.Evidence), each => each.Evidence)
            .Where(finding => !finding.Groups.Any(excluded.Contains))
            .Where(finding => !isExplained || finding.Kind != FindingKind.UpgradePending);
    }

    /// <summary>Gets the newest copy of the record; null if no node that reported has one.</summary>
    public static ClusterRecord? RecordOf(Survey survey) => survey.Nodes.Select(node => node.Report?.Record)
        .Where(record => record is { Version: > 0 }).MaxBy(record => record!.Version);

    /// <summary>Tells whether a recovery has left an unplaced group without a survivor. A node that joined later does
    /// not know that.</summary>
    public static bool IsLost(Survey survey, GroupReport view) =>
        survey.Nodes.Any(node => node.Report?.Record?.LostGroups.Contains(view.Status.Group) == true);

    /// <summary>Tells how to continue without the nodes that are down, if they leave the cluster no majority. No node
    /// can be added, replaced or drained then.</summary>
    /// <returns>The end of a sentence; null if there is a majority.</returns>
    public static string? RecoveryOf(Survey survey)
    {
        // The catalog's members are reported only with placed groups. The groups on every node have the same.
        ClusterRecord? record = RecordOf(survey);
        (int Id, bool Votes)[] nodes = survey.Placement.Nodes.Count > 0
            ? [.. survey.Placement.Nodes.Select(node => (node.Id.Value, node.Role != MemberRole.Learner))]
            :
            [
                .. survey.Groups
                    .Where(view => record?.Pinned.Contains(view.Status.Group) != true && !IsLost(survey, view))
                    .Select(view => view.Members.Members).OrderByDescending(members => members.Count).Take(1)
                    .SelectMany(members => members)
                    .Select(member => (member.NodeId, member.Role != Member.Types.Role.Learner)),
            ];
        (int Id, bool Votes)[] down = Array.FindAll(nodes, node => survey.IsDown(node.Id));
        return down.Length == 0 || 2 * down.Count(node => node.Votes) < nodes.Count(node => node.Votes) ? null
            : record is null ? "see 'Continue from one node' under 'Recovery' in the manual."
            : RecoveryWithout([.. down.Select(node => node.Id)]);
    }

    public static bool IsRecovering(Survey survey) =>
        survey.Nodes.Any(node => node.Report?.Record?.IsRecovering == true);

    /// <summary>Tells whether a recovery, finished or not, names a node as lost.</summary>
    public static bool IsNamedAsLost(Survey survey, int id) =>
        survey.IsGivenUp(id) || survey.Nodes.Any(node => node.Report?.Record?.RefusedNodes.Contains(id) == true);

    /// <summary>Gives the command that gives up these nodes, as the end of a sentence.</summary>
    public static string RecoveryWithout(int[] nodes) =>
        $"run 'replication recover --lost-nodes {(nodes is [] ? "IDS" : string.Join(',', nodes))}'.";

    /// <summary>Lists the groups that a node keeps without running them, or belongs to but has never had the code of.
    /// </summary>
    private static IEnumerable<string> DormantOn(Survey survey, SurveyedNode node) =>
        node.Report?.Record?.Dormant.Union(
            survey.Groups.Where(view => LacksCode(node, view)).Select(view => view.Status.Group)) ?? [];

    public static bool LacksCode(SurveyedNode node, GroupReport view) =>
        view.Kind == GroupReport.Types.Kind.StateMachine && node.Group(view.Status.Group) is null
        && view.Members.Members.Any(member => member.NodeId == node.Id);

    private static IEnumerable<Finding> FindingsOf(Survey survey) => Dormant(survey).Concat(Conflicts(survey))
        .Concat(Deleted(survey))
        .Concat(RecordOf(survey) is { } record
            ? Pinned(survey, record).Concat(Regions(survey, record))
            : [])
        .Concat(Gate(survey));

    private static IEnumerable<IGrouping<T, int>> NodesBy<T>(Survey survey, Func<ClusterRecord, IEnumerable<T>> read) =>
        from node in survey.Nodes
        from item in node.Report?.Record is { } record ? read(record) : []
        group node.Id by item;

    private static IEnumerable<Finding> Dormant(Survey survey) =>
        from node in survey.Nodes
        from name in DormantOn(survey, node)
        group node.Id by name into nodes
        select new Finding(
            FindingKind.DormantGroup, Severity.Warning,
            $"The application on {Amounts.Nodes(nodes)} does not define '{nodes.Key}'. Any data of it is kept there, "
                + "but is not served, replicated or backed up.",
            "Deploy a version that defines the group. If it is no longer needed, call "
                + $"ReplicaHost.RemoveGroupAsync(\"{nodes.Key}\") on each node that has it.")
        {
            Nodes = [.. nodes],
            Groups = [nodes.Key],
            Stops = [.. nodes],
            Meanwhile = "The group needs a version of the application that defines it.",
        };

    private static IEnumerable<Finding> Conflicts(Survey survey) =>
        from nodes in NodesBy(survey, record => record.Conflicts)
        select new Finding(
            FindingKind.ConflictingGroup, Severity.Critical,
            $"'{nodes.Key}' on {Amounts.Nodes(nodes)} is not the group that the catalog has under that name.",
            "Save what you need of its data with 'replication export' from there, and correct any declaration of "
                + "another kind. Then run 'replication node replace ID ADDRESS' for each such node, with an empty one.")
        {
            Nodes = [.. nodes],
            Groups = [nodes.Key],
            ChangesCluster = true,
            Meanwhile = "Save what you need of its data with 'replication export' from there.",
        };

    private static IEnumerable<Finding> Deleted(Survey survey) =>
        from nodes in NodesBy(survey, record => record.DeclaredButDeleted)
        select new Finding(
            FindingKind.DeletedStore, Severity.Critical,
            $"The application on {Amounts.Nodes(nodes)} declares '{nodes.Key}', which was deleted. Calls to it fail.",
            $"Deploy a version without the declaration. Or run 'replication store create {nodes.Key}' for an empty "
                + "one, with '--kind log' for a log.")
        { Nodes = [.. nodes], Groups = [nodes.Key], Stops = [.. nodes], ChangesCluster = true };

    private static IEnumerable<Finding> Pinned(Survey survey, ClusterRecord record) =>
        from view in survey.Groups
        let name = view.Status.Group
        let voters = view.Members.Members.Where(member => member.Role != Member.Types.Role.Learner).ToArray()
        where record.Pinned.Contains(name) && voters.Length > 0 && (voters.Length - 1) / 2 < (record.Voters - 1) / 2
        select new Finding(
            FindingKind.PinnedGroup, Severity.Warning,
            $"'{name}' is pinned to {Amounts.Nodes(voters.Select(voter => voter.NodeId))}. Failed nodes that it "
                + $"tolerates: {(voters.Length - 1) / 2}. The cluster tolerates {(record.Voters - 1) / 2}.",
            $"Run 'replication store update {name} --replicas all'.")
        { Groups = [name], ChangesCluster = true };

    private static IEnumerable<Finding> Regions(Survey survey, ClusterRecord record)
    {
        if (record.CrowdedRegions.Count > 0)
        {
            return record.CrowdedRegions.Select(region => Concentrated(
                region, "nodes in other regions could take its votes", "Run 'replication rebalance'."));
        }

        // A cluster in three regions is meant to survive the loss of one. With five voters, the regions of learners
        // count too, because two learners cannot take the majority from a region and a rebalance changes nothing.
        Member[] nodes =
        [
            .. survey.Groups.Where(view => !view.Members.Placed && !record.Pinned.Contains(view.Status.Group)).Take(1)
                .SelectMany(view => view.Members.Members),
        ];
        Member[] voters = Array.FindAll(nodes, node => node.Role != Member.Types.Role.Learner);
        string[] regions =
        [
            .. voters.Concat(nodes.Where(node => voters.Length >= VoterChoice.MaxVoters && node.Priority > 0))
                .Select(node => node.Region).Distinct(),
        ];
        return from region in voters.CountBy(voter => voter.Region)
               where !regions.Contains("") && regions.Length >= 3 && 2 * region.Value > voters.Length
               select Concentrated(
                   region.Key, "the nodes are in three or more regions",
                   "Add a node in another region with 'replication node add ADDRESS'. It takes one of the votes.");

        static Finding Concentrated(string region, string although, string remedy) => new(
            FindingKind.ConcentratedVoters, Severity.Warning,
            $"The loss of region '{region}' would stop the catalog and the groups that are on every node, although "
                + $"{although}.",
            remedy)
        { ChangesCluster = true };
    }

    private static IEnumerable<Finding> Gate(Survey survey)
    {
        int[] waiting = [.. NodesBy(survey, record => record.GateWaitsFor).Select(nodes => nodes.Key).Order()];
        int[] holding = Array.FindAll(waiting, id => survey.Find(id)?.Report?.Record is { HoldsGate: true });
        bool isSettled = survey.Nodes.Any(node => node.Report?.UptimeMs >= StartMs)
            && (survey.Groups is [] || survey.Groups.Any(group => group.Status.Leader is { NodeId: > 0 }));
        int[] blocking =
            [.. waiting.Where(id => holding.Contains(id) || (isSettled && survey.Find(id)?.Report?.Record is null))];
        bool hasRecord = RecordOf(survey) is not null;
        string release = FormatLevels.ReleaseOf(FormatLevels.Newest);
        if (blocking.Length > 0)
        {
            yield return new(
                FindingKind.UpgradePending, Severity.Warning,
                $"The upgrade to release {release} waits for {Amounts.Nodes(blocking)}. Until then, " + (hasRecord
                    ? "the cluster keeps its old formats, and what needs the new ones stays off."
                    : "the cluster has no record of its nodes and groups."),
                holding.Length > 0
                    ? $"To finish it, restart {Amounts.Nodes(holding)} without HoldUpgrade (--hold-upgrade). "
                        + "That ends the rollback. Define or remove any dormant group that has no name."
                    : $"Run release {release} there without HoldUpgrade (--hold-upgrade), or remove a lost node with "
                        + "'replication node remove ID'.")
            { Nodes = blocking, Stops = holding.Length > 0 ? holding : blocking };
        }
    }
}
