using Replication.Grpc.Api.V1;
using Replication.Grpc.Surveys;

namespace Replication.Grpc.Doctor;

/// <summary>The rules about a node's files, other than damaged tables. Pure.</summary>
internal static class FileRules
{
    public static IEnumerable<Finding> Check(SurveyedNode node)
    {
        if (node.Report is { DamagedFile: { Length: > 0 } file })
        {
            yield return new(
                FindingKind.DamagedData, Severity.Critical,
                $"The file '{file}' of node {node.Id} is damaged or missing, so the node may not start again.",
                "Keep the node running with free disk space: it repairs the file by itself. If this lasts for minutes, "
                    + $"take a backup, start an empty node and run 'replication node replace {node.Id} ADDRESS'. "
                    + "For a single node, restore that backup instead. Check the disk in any case.")
            {
                ChangesCluster = true,
                Meanwhile = "Keep the node running with free disk space: it repairs the file by itself.",
            };
        }

        if (node.Report is { FileAccessProblem: { Length: > 0 } problem })
        {
            yield return new(
                FindingKind.InaccessibleFile, Severity.Critical, $"Node {node.Id} cannot access {problem}",
                "Give the node's user read and write access, raise its open-file limit, or free memory. The file is "
                    + "not damaged, and the node continues without a restart.");
        }

        foreach (StartupFileReport unusable in node.Report?.UnusableFiles ?? [])
        {
            yield return new(
                FindingKind.UnusableStartupFile, Severity.Warning,
                $"Node {node.Id} would not start again, because its {unusable.Kind} file is unusable. "
                    + (unusable.Problem is "" ? "Its log has the reason." : unusable.Problem),
                "Do not restart the node, which still uses the previous content. Correct the file or put the previous "
                    + "one back, and let the node's user read it. The node reads it again within 10 s.");
        }
    }
}
