using System.Text.Json.Nodes;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Dashboard;
using Replication.Grpc.Doctor;
using Replication.Grpc.Surveys;

namespace Replication.Cli.Output;

/// <summary>The part of <c>status</c> about a cluster that has a standby, or is one.</summary>
internal static class ProtectionText
{
    private const int MaxListed = 8;

    public static void Write(Survey survey, Func<string, bool> isShown)
    {
        if (Protection.Of(survey) is not { } report || !report.IsPaired())
        {
            return;
        }

        Console.WriteLine();
        WriteLine(
            $"Cluster role: {SurveyView.NameOf(report.Role)} in epoch {report.Epoch}, paired with "
            + $"{string.Join(',', report.PeerEndpoints)}. Worst RPO: {StandbyRules.RpoOf(report)}.");
        HashSet<string> placed = [.. survey.Placement.Groups.Select(group => group.Group)];
        if (Amounts.Stores(Unprotected(report, isShown), placed.Contains) is [_, ..] names)
        {
            WriteLine($"Without a known copy: {string.Join(", ", names.Take(MaxListed))}"
                + (names.Length > MaxListed ? $" and {names.Length - MaxListed} more." : "."));
        }

        foreach (Finding finding in StandbyRules.Check(survey, survey, isShown))
        {
            WriteLine($"Warning: {finding.Evidence} {finding.Remedy}");
        }
    }

    /// <summary>Describes the cluster; null if it has no role. What is unknown is null too.</summary>
    public static JsonObject? ToJson(Survey survey, Func<string, bool> isShown) =>
        Protection.Of(survey) is not { } report || !report.IsPaired() ? null : new()
        {
            ["role"] = SurveyView.NameOf(report.Role),
            ["epoch"] = report.Epoch,
            ["peer"] = report.PeerEndpoints.ToJsonArray(),
            ["rpoSeconds"] = report.HasRpoMs ? report.RpoMs / 1000.0 : null,
            ["unprotected"] = report.IsCurrent ? Unprotected(report, isShown).ToJsonArray() : null,
            ["unprotectedOutboxes"] = !report.IsCurrent ? null : report.UnprotectedOutboxes
                .Where(outbox => isShown(outbox.Store) || isShown(outbox.Log))
                .ToJsonArray(outbox => new JsonObject { ["store"] = outbox.Store, ["log"] = outbox.Log }),
            ["problems"] = report.IsCurrent ? report.Problems.ToJsonArray() : null,
        };

    private static IEnumerable<string> Unprotected(ProtectionReport report, Func<string, bool> isShown) => report.Copies
        .Where(copy => copy.State != ProtectionReport.Types.State.Copied).Select(copy => copy.Group).Where(isShown);

    private static void WriteLine(string line) => Console.WriteLine(DataText.Printable(line));
}
