using System.Text.Json.Nodes;
using Replication.Grpc.Surveys;

namespace Replication.Cli.Output;

/// <summary>The part of <c>status</c> about encryption at rest.</summary>
internal static class EncryptionText
{
    public static void Write(SurveyedNode[] nodes)
    {
        if (nodes.Any(node => node.Report?.Encryption is not null))
        {
            Console.WriteLine();
            Terminal.WriteTable(["Node", "Master key", "Plain text"], nodes.Select(Row));
            Console.WriteLine(DataText.Printable(Summarize(nodes)));
        }
    }

    private static string Summarize(SurveyedNode[] nodes)
    {
        if (nodes.Any(node => node.Report is null))
        {
            return "A node that did not respond may hold plain text or need another key.";
        }

        bool isDone = nodes.All(node => node.Report!.Encryption is { HasPlainText: false });
        IEnumerable<string> keys = nodes.Select(node => node.Report!.Encryption?.KeyId).OfType<string>().Distinct();
        return (isDone ? "No plain text remains." : "Plain text remains.")
            + $" No node needs a key other than {string.Join(", ", keys)}. Backups may need older keys; see "
            + "'replication backup list'.";
    }

    public static IEnumerable<string> Problems(SurveyedNode[] nodes) =>
        from node in nodes
        where node.Report?.Encryption is { Problem: not "" } report
            && !node.Report.UnusableFiles.Any(file => file.Problem == report.Problem)
        select $"Node {node.Id}: {node.Report!.Encryption.Problem}";

    public static JsonObject? ToJson(SurveyedNode node) => node.Report?.Encryption is not { } report ? null : new()
    {
        ["keyId"] = report.KeyId,
        ["hasPlainText"] = report.HasPlainText,
        ["problem"] = report.Problem.Length > 0 ? report.Problem : null,
    };

    private static string[] Row(SurveyedNode node) => node.Report switch
    {
        null => [$"{node.Id}", "unknown", "unknown"],
        { Encryption: { } report } => [$"{node.Id}", report.KeyId, report.HasPlainText ? "being rewritten" : "none"],
        _ => [$"{node.Id}", "-", "all"],
    };
}
