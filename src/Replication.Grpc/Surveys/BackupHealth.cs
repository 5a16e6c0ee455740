using Replication.Backup;
using Replication.Grpc.Api.V1;

namespace Replication.Grpc.Surveys;

/// <summary>The state of a cluster's backup schedule, from the reports of its nodes.</summary>
/// <param name="Node">The node that knows the newest good backup.</param>
/// <param name="Latest">That node's report.</param>
/// <param name="IsRunning">Whether any node works on a backup.</param>
/// <param name="Failures">The nodes' errors.</param>
internal sealed record BackupHealth(
    int Node, BackupReport Latest, bool IsRunning, IReadOnlyList<(int Node, string Error)> Failures)
{
    public bool IsOverdue => !Latest.IsLeftToPrimary && (!Latest.HasAgeMs || Latest.AgeMs > Latest.AgeLimitMs);

    /// <returns>Null if no responding node has a schedule.</returns>
    public static BackupHealth? Of(Survey survey)
    {
        List<(int Node, BackupReport Report)> reports =
        [
            .. from node in survey.Nodes
               let report = node.Report?.Backup
               where report is not null
               orderby report.HasAgeMs ? report.AgeMs : long.MaxValue
               select (node.Id, report),
        ];
        return reports.Count == 0 ? null : new(
            reports[0].Node, reports[0].Report, reports.Exists(each => each.Report.IsRunning),
            [.. reports.Where(each => each.Report.Error.Length > 0).OrderBy(each => each.Node)
                .Select(each => (each.Node, each.Report.Error))]);
    }

    /// <summary>Describes a node's status. An error may name any group, so not every caller sees it.</summary>
    public static BackupReport ReportOf(BackupScheduleStatus status, bool showsError)
    {
        BackupReport report = new()
        {
            Number = status.LastBackup ?? 0,
            AgeLimitMs = (long)status.AgeLimit.TotalMilliseconds,
            KnownForMs = (long)status.KnownFor.TotalMilliseconds,
            IsRunning = status.IsRunning,
            LostNumber = status.LostBackup,
            IsSeparateLineage = status.IsSeparateLineage,
            IsLeftToPrimary = status.IsLeftToPrimary,
            Error = status.Error is null ? "" : showsError ? status.Error : "See the node's log.",
        };
        if (status.Age is { } age)
        {
            report.AgeMs = (long)age.TotalMilliseconds;
        }

        return report;
    }
}
