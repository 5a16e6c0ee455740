using Replication.Grpc.Surveys;

namespace Replication.Grpc.Doctor;

/// <summary>Finds mistakes in what an application gave its nodes: settings and state machines. Pure.</summary>
internal static class ApplicationRules
{
    public static IEnumerable<Finding> Check(Survey survey, Func<string, bool> isExamined) =>
        UnusedSettings(survey).Concat(FailingSnapshots(survey, isExamined));

    private static IEnumerable<Finding> UnusedSettings(Survey survey) =>
        from node in survey.Nodes
        from setting in node.Report?.UnusedSettings ?? []
        group node.Id by (setting.Option, setting.Name) into nodes
        select new Finding(
            FindingKind.UnusedSetting, Severity.Warning,
            $"{nodes.Key.Option} on {Amounts.Nodes(nodes)} names '{nodes.Key.Name}', but the cluster has no group of "
                + "that name to which it applies. The entry has no effect.",
            "Correct the name, which is case-sensitive, or remove the entry. If the group is still to be created, "
                + "nothing needs to change.")
        { Nodes = [.. nodes] };

    private static IEnumerable<Finding> FailingSnapshots(Survey survey, Func<string, bool> isExamined) =>
        from node in survey.Nodes
        from view in node.Report?.Groups ?? []
        where view.SnapshotError.Length > 0 && isExamined(view.Status.Group)
        group node.Id by (view.Status.Group, view.SnapshotError) into nodes
        select new Finding(
            FindingKind.FailingSnapshot, Severity.Warning,
            $"State machine '{nodes.Key.Group}' cannot write a snapshot on {Amounts.Nodes(nodes)}, so its log grows "
                + $"and its backups fail. It threw {nodes.Key.SnapshotError}",
            "Deploy a fix of its CaptureSnapshot or WriteTo before the log reaches LogBytesMax. Event 3631 in the "
                + "node's log has the stack trace.")
        { Nodes = [.. nodes], Groups = [nodes.Key.Group] };
}
