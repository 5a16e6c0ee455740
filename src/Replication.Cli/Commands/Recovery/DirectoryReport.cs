using System.Text.Json.Nodes;
using Replication.Hosting;

namespace Replication.Cli.Commands;

/// <summary>The lines on standard output about a data directory.</summary>
internal static class DirectoryReport
{
    public static void Inspected(DataDirectoryInspection found)
    {
        ReportLine.Write(new()
        {
            ["event"] = "inspected",
            ["node"] = found.Identity.NodeId.Value,
            ["cluster"] = found.Identity.ClusterId,
            ["directory"] = found.Identity.DirectoryId,
            ["incarnation"] = found.Incarnation,
            ["recoveryDue"] = found.IsRecoveryDue,
            ["starts"] = found.Boots.Count,
            ["rolledBack"] = found.IsRolledBack,
            ["damaged"] = found.IsDamaged,
            ["declaredLost"] = found.Stop is not null,
            ["writesBeyondCut"] = found.Stop?.WritesBeyondCut is { } groups
                ? new JsonArray([.. groups.Select(name => (JsonNode)name)])
                : null,
        });
        foreach (GroupInspection group in found.Groups)
        {
            ReportLine.Write(new()
            {
                ["event"] = "group",
                ["group"] = group.Name,
                ["last"] = Plain(group.Last),
                ["committed"] = Plain(group.Committed),
                ["first"] = Plain(group.First),
                ["term"] = group.HardState.CurrentTerm.Value,
                ["vote"] = group.HardState.VotedFor.Value,
                ["members"] = group.Membership.ToString(),
                ["changing"] = group.Membership.IsJoint,
                ["logBytes"] = group.LogBytes,
            });
        }

        foreach (FileFinding finding in found.Findings)
        {
            ReportLine.Write(new()
            {
                ["event"] = "finding",
                ["kind"] = finding.Kind.ToString(),
                ["file"] = finding.File,
                ["offset"] = finding.Offset,
                ["what"] = finding.Description,
            });
        }
    }

    public static void Recovered(QuorumRecovery done, string audit) => ReportLine.Write(new()
    {
        ["event"] = "recovered",
        ["node"] = done.Found.Identity.NodeId.Value,
        ["cluster"] = done.Found.Identity.ClusterId,
        ["incarnation"] = done.Incarnation,
        ["audit"] = audit,
    });

    private static JsonObject Plain(LogId id) => new() { ["term"] = id.Term.Value, ["index"] = id.Index.Value };
}
