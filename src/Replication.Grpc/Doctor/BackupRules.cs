using Replication.Grpc.Api.V1;
using Replication.Grpc.Surveys;

namespace Replication.Grpc.Doctor;

/// <summary>The rules about the backup schedule. Pure.</summary>
internal static class BackupRules
{
    private const string TakeOver = "'replication backup create --to LOCATION --take-over'";

    // Nodes look at the location every minute.
    private const long CatchUpMs = 3 * TimeSpan.MillisecondsPerMinute;
    private const long FirstBackupMs = 5 * TimeSpan.MillisecondsPerMinute;

    public static IEnumerable<Finding> Check(Survey survey)
    {
        if (BackupHealth.Of(survey) is not { } health)
        {
            yield break;
        }

        BackupReport latest = health.Latest;
        if (health.IsOverdue && (latest.HasAgeMs || Find(report => report.UptimeMs > FirstBackupMs).Length > 0))
        {
            yield return new(
                FindingKind.OverdueBackup, Severity.Warning,
                latest.HasAgeMs
                    ? $"The last good backup, number {latest.Number}, is {Of(latest.AgeMs)} old. The limit is "
                        + $"{Of(latest.AgeLimitMs)}."
                    : "Backups are scheduled, but no node knows of a good one.",
                health.IsRunning
                    ? "A backup is running. If it does not finish, check the storage."
                    : "Look for event 3864 in the nodes' logs, and run 'replication backup list LOCATION'.");
        }

        foreach (var same in health.Failures.GroupBy(failure => failure.Error, failure => failure.Node))
        {
            yield return new(
                FindingKind.FailingBackup, Severity.Warning,
                $"The backup schedule fails on {Amounts.Nodes(same)}: {same.Key}",
                "Remove the cause. The schedule retries by itself.")
            { Nodes = [.. same] };
        }

        if (Find(report => report.Backup is { LostNumber: > 0 }) is [_, ..] witnesses)
        {
            yield return new(
                FindingKind.LostBackup, Severity.Warning,
                $"Backup {survey.Nodes.Max(node => node.Report?.Backup?.LostNumber)} has vanished from the location "
                    + $"of {Amounts.Nodes(witnesses)}. Earlier backups may be gone too.",
                "Check that the location is mounted, and run 'replication backup list LOCATION'. New backups may be "
                    + $"going to a local disk. If you deleted them on purpose, run {TakeOver}.")
            { Nodes = witnesses };
        }

        if (latest.IsSeparateLineage)
        {
            yield return new(
                FindingKind.BackupLineage, Severity.Warning,
                "Another lineage owns the backup location, as after a restore. This cluster's backups are kept "
                    + "separately, and a default restore may not use them.",
                $"If this cluster replaces the owner, run {TakeOver}. Otherwise give it another --backup-to, or none.");
        }

        HashSet<int> voters = [.. survey.Groups.SelectMany(Survey.MembersOf)
            .Where(member => member.Role == Member.Types.Role.Voter).Select(member => member.NodeId)];
        if (Find(report => report.Backup is null && voters.Contains(report.NodeId)) is [_, ..] unscheduled)
        {
            yield return new(
                FindingKind.BackupSettings, Severity.Warning,
                $"There is no backup schedule on {Amounts.Nodes(unscheduled)}. Backups stop while such a node leads.",
                "Give every node the same --backup-to and other backup settings.")
            { Nodes = unscheduled, Stops = unscheduled };
        }

        // Numbers from two directories can be equal, so the ages are compared too.
        if (latest.KnownForMs > CatchUpMs && Find(report => report is { UptimeMs: > CatchUpMs, Backup.Error: "" }
            && (report.Backup.Number != latest.Number || report.Backup.AgeMs - latest.AgeMs > CatchUpMs))
            is [_, ..] apart)
        {
            yield return new(
                FindingKind.BackupSettings, Severity.Warning,
                $"Node {health.Node} has the last good backup, number {latest.Number}, but it is not in the location "
                    + $"of {Amounts.Nodes(apart)}.",
                "Use S3 or a directory that all nodes share. A backup on a node's own disk is lost with the node.")
            { Nodes = apart, Stops = apart, Meanwhile = "Copy the backups to another machine." };
        }

        int[] Find(Func<NodeReport, bool> test) =>
            [.. survey.Nodes.Where(node => node.Report is { } report && test(report)).Select(node => node.Id)];
    }

    public static IEnumerable<SkippedCheck> Skipped(Survey survey) =>
        BackupHealth.Of(survey) is { Latest.IsLeftToPrimary: true }
            ? [new("Only the primary takes scheduled backups. Run the doctor there to check them.", IsExpected: true)]
            : [];

    private static string Of(long milliseconds) => Amounts.Of(TimeSpan.FromMilliseconds(milliseconds));
}
