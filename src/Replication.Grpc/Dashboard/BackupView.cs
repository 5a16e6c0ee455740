using Replication.Grpc.Surveys;

namespace Replication.Grpc.Dashboard;

/// <summary>The backup schedule, with the number and age of its last good backup.</summary>
internal sealed record BackupView(Condition Health, string Status, int? Number, double? Age, string? Error)
{
    public static BackupView? Of(Survey survey)
    {
        if (BackupHealth.Of(survey) is not { Latest: var latest } backup)
        {
            return null;
        }

        (Condition health, string status) =
            !latest.HasAgeMs && backup.IsOverdue ? (Condition.Warning, "No backup")
            : backup.IsOverdue ? (Condition.Critical, "Overdue")
            : backup.Failures.Count > 0 ? (Condition.Warning, "Failing")
            : survey.Nodes.Any(node => node.Report?.Backup?.LostNumber > 0) ? (Condition.Warning, "Backups lost")
            : latest.IsSeparateLineage ? (Condition.Warning, "Separate lineage")
            : latest.IsLeftToPrimary ? (Condition.Idle, "Left to the primary")
            : (Condition.Ok, backup.IsRunning ? "Running" : "On time");
        return new(
            health, status, latest.HasAgeMs ? latest.Number : null, latest.HasAgeMs ? latest.AgeMs / 1000.0 : null,
            backup.Failures is [var first, ..] ? $"Node {first.Node}: {first.Error}" : null);
    }
}
