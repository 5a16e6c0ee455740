using Replication.Grpc.Api.V1;
using Replication.Grpc.Surveys;

namespace Replication.Grpc.Doctor;

/// <summary>The rules about recoveries from lost nodes, and about nodes that outlive them. Pure.</summary>
internal static class RecoveryRules
{
    /// <summary>Finds what shows in both surveys. A node that has just been given up stops by itself.</summary>
    public static IEnumerable<Finding> Check(Survey before, Survey after) =>
        FindingsOf(after).IntersectBy(FindingsOf(before).Select(each => each.Kind), each => each.Kind);

    /// <summary>Tells whether the reports come from both sides of a recovery, and so describe no single cluster.
    /// </summary>
    public static bool MixesClusters(Survey survey) => GivenUpReporters(survey).Any();

    public static IEnumerable<Finding> FindingsOf(Survey survey) => TwoClusters(survey).Concat(Unfinished(survey));

    private static IEnumerable<SurveyedNode> GivenUpReporters(Survey survey) =>
        survey.Nodes.Where(node => node.Report is not null && survey.IsGivenUp(node.Id));

    private static IEnumerable<Finding> TwoClusters(Survey survey)
    {
        (int Id, string Address)[] rivals =
        [
            .. GivenUpReporters(survey).Select(node => (node.Id, node.Address))
                .Concat(survey.Nodes.SelectMany(node => node.Report?.Record?.Rivals ?? [])
                    .Select(rival => (Id: rival.NodeId, Address: rival.PeerAddress)))
                .DistinctBy(rival => rival.Id).OrderBy(rival => rival.Id),
        ];
        if (rivals.Length > 0)
        {
            IEnumerable<string> names = rivals.Select(
                rival => $"node {rival.Id}{(rival.Address.Length > 0 ? $" at {rival.Address.TrimEnd('/')}" : "")}");
            int[] others = [.. survey.Nodes.Where(node => node.Report is not null).Select(node => node.Id)
                .Except(rivals.Select(rival => rival.Id))];
            yield return new(
                FindingKind.TwoClusters, Severity.Critical,
                "A recovery or restore has split this cluster, and both parts still run under its id. Clients cannot "
                    + $"tell them apart. Refused or given up by the other part: {string.Join(", ", names)}."
                    + (others is [] ? "" : $" The other part includes {Amounts.Nodes(others)}."),
                "Do this first: choose the part to keep, and give clients only its endpoints. Export what you need "
                    + "from the other part, and stop its nodes. They can join again with empty directories.")
            { Nodes = [.. rivals.Select(rival => rival.Id)] };
        }
    }

    private static IEnumerable<Finding> Unfinished(Survey survey)
    {
        SurveyedNode[] nodes = [.. survey.Nodes.Where(node => node.Report?.Record?.IsRecovering == true)];
        if (nodes.Length == 0)
        {
            yield break;
        }

        ClusterRecord[] records = Array.ConvertAll(nodes, node => node.Report!.Record);
        int[] named =
            [.. records.SelectMany(each => each.RefusedNodes).Distinct().Where(id => !survey.IsGivenUp(id)).Order()];
        int[] returned = Array.FindAll(named, id => survey.Find(id)?.Report is not null
            || (survey.Find(id) is not { WasAsked: true } && records.Any(record => record.ReturnedNodes.Contains(id))));
        string repeat = $"'replication recover{(named is [] ? "" : $" --lost-nodes {string.Join(',', named)}")}'";
        string remedy = (returned.Length > 0, Array.TrueForAll(records, record => record.CanCancelRecovery)) switch
        {
            (true, true) => "run 'replication recover --cancel', which keeps their writes. To give them up after all, "
                + "stop them and repeat the recovery.",
            (true, false) => $"it can no longer be cancelled, so stop {Amounts.Nodes(returned)}. Then run {repeat}.",
            (false, true) => $"unless it is still running, run {repeat}. If the lost nodes can return, run "
                + "'replication recover --cancel' instead, and start them.",
            (false, false) => $"unless it is still running, run {repeat}.",
        };
        yield return new(
            FindingKind.UnfinishedRecovery, Severity.Critical,
            $"A recovery from lost nodes is unfinished on {Amounts.Nodes(nodes.Select(node => node.Id))}. No replica "
                + "moves, and no node can be added or removed."
                + (returned is [] ? "" : $" Named as lost, but running: {Amounts.Nodes(returned)}."),
            $"Do this first: {remedy}")
        { Nodes = [.. nodes.Select(node => node.Id)] };
    }
}
