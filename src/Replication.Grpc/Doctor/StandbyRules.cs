using Replication.Grpc.Api.V1;
using Replication.Grpc.Surveys;
using Copy = Replication.Grpc.Api.V1.ProtectionReport.Types.Copy;
using CopyState = Replication.Grpc.Api.V1.ProtectionReport.Types.State;

namespace Replication.Grpc.Doctor;

/// <summary>The rules about a cluster that has a standby, or is one. Each gives at most one finding, however many
/// groups there are. Pure.</summary>
internal static class StandbyRules
{
    private const int MaxExamples = 3;
    private const string Status = "'replication standby status'";

    /// <param name="before">An earlier survey. What only the later one shows may be passing.</param>
    /// <param name="after">The later survey.</param>
    /// <param name="isExamined">Tells whether a group's findings are wanted.</param>
    public static IEnumerable<Finding> Check(Survey before, Survey after, Func<string, bool> isExamined)
    {
        // Settings may have begun to pair a cluster.
        ProtectionReport now = Protection.Of(after) ?? new();
        if (!now.IsPaired())
        {
            return Problems(now) is { } waiting ? [waiting] : [];
        }

        ProtectionReport earlier = Protection.Of(before) ?? new();
        GroupReport[] linked = [.. after.Groups.Where(group => group.Links.Any(link => link.IsManaged))];
        string[] stopped = [.. linked.Where(group => group.HasStoppedAfter).Select(group => group.Status.Group)];
        Finding? only = Stopped([.. stopped.Where(isExamined)]);

        // The state of each group then follows from the cluster's.
        if (now is { Role: LinkRole.Fenced, IsFailingBack: false } || now.IsCutOff())
        {
            Finding? cause = now.Role == LinkRole.Fenced && !now.IsFailingBack ? Fenced(now)
                : earlier.IsCutOff() || now.HasSinceContactMs ? CutOff(now)
                : null;
            return new[] { cause, only }.OfType<Finding>();
        }

        if (now is { PeerRole: LinkRole.Fenced, Problems.Count: > 0 })
        {
            return [Problems(now)!];
        }

        // A paused link has the finding of any link.
        HashSet<string> explained =
        [
            .. stopped,
            .. linked.Where(group => group.Links.Any(link => link is { IsManaged: true, IsPaused: true }))
                .Select(group => group.Status.Group),
        ];
        HashSet<string> wasBehind = [.. earlier.Copies.Where(IsBehind).Select(copy => copy.Group)];
        Copy[] copies = [.. now.Copies.Where(copy => isExamined(copy.Group) && !explained.Contains(copy.Group))];
        return new[]
        {
            only,
            Problems(now),
            Unprotected([.. copies.Where(copy => copy.State == CopyState.Unprotected)]),
            Lagging(now, [.. copies.Where(copy => IsBehind(copy) && wasBehind.Contains(copy.Group))]),
            Outboxes([.. now.UnprotectedOutboxes.Where(pair => isExamined(pair.Store) || isExamined(pair.Log))]),
        }.OfType<Finding>();
    }

    public static IEnumerable<SkippedCheck> Skipped(Survey survey) =>
        Protection.Of(survey) is { IsCurrent: false } report && report.IsPaired()
            ? [new("The catalog's leader did not report, so the standby's copies were not checked.", IsExpected: false)]
            : [];

    public static string RpoOf(ProtectionReport report) =>
        report.HasRpoMs ? Amounts.Of(TimeSpan.FromMilliseconds(report.RpoMs)) : "unknown";

    private static bool IsBehind(Copy copy) => copy.State != CopyState.Unprotected
        && (copy.State != CopyState.Copied || copy.Problem.Length > 0 || !copy.HasRpoMs
            || copy.RpoMs > GeoRules.MaxRpo.TotalMilliseconds);

    private static string PeerOf(ProtectionReport report) => string.Join(", ", report.PeerEndpoints);

    private static string WithProblems(string evidence, ProtectionReport report) =>
        string.Join(' ', [evidence, .. report.Problems]);

    private static Finding Fenced(ProtectionReport report) => new(
        FindingKind.FencedCluster, Severity.Critical,
        WithProblems("This cluster serves no writes and copies nothing.", report),
        $"If {PeerOf(report)} is the primary, run 'replication standby failback' here. It moves the writes that the "
            + "primary lacks into reports, and makes this cluster the standby.");

    private static Finding CutOff(ProtectionReport report)
    {
        bool isPrimary = report.Role is LinkRole.Primary or LinkRole.Draining;
        string silence = report.HasSinceContactMs
            ? $"for {Amounts.Of(TimeSpan.FromMilliseconds(report.SinceContactMs))}"
            : "since the start";
        return new(
            FindingKind.UnreachableCluster, isPrimary && !report.AcceptsWrites ? Severity.Critical : Severity.Warning,
            WithProblems(
                $"No heartbeat with the {(isPrimary ? "standby" : "primary")} at {PeerOf(report)} has succeeded "
                    + $"{silence}. The worst RPO is {RpoOf(report)}.",
                report),
            "Run 'replication doctor' on that cluster, and check the network between them. If it is lost for good, "
                + (isPrimary
                    ? "run 'replication standby delete' here, and 'replication standby create' on a new cluster."
                    : "run 'replication standby failover' here. Its --dry-run shows what that loses."));
    }

    private static Finding? Problems(ProtectionReport report) => report.Problems.Count == 0 ? null : new(
        FindingKind.StandbyProblem,
        report is { Role: not LinkRole.Standby, AcceptsWrites: false } ? Severity.Critical : Severity.Warning,
        string.Join(' ', report.Problems),
        $"Do what the evidence says. Then check {Status} in both clusters.");

    private static Finding? Stopped(string[] groups) => groups is [] ? null : new(
        FindingKind.StoppedStandby, Severity.Critical,
        "This standby has stopped copying, because the primary lacks some of its writes, or cannot prove that it has "
            + "them. It may have the only copy.",
        "Choose which history to keep. To follow the primary, run 'replication standby failback', which moves those "
            + "writes into reports. To keep them, run 'replication standby failover --force', which makes this "
            + "cluster the primary, or stop copying these groups with 'replication standby update --exclude NAME'.")
    { Groups = groups };

    private static Finding? Unprotected(Copy[] copies) => copies is [] ? null : new(
        FindingKind.UnprotectedGroup, Severity.Warning,
        $"The standby has no working copy. {Examples(copies)}",
        "Remove the cause that the evidence names. To do without a copy, run 'replication standby update --exclude "
            + "NAME'.")
    { Groups = [.. copies.Select(copy => copy.Group)] };

    private static Finding? Lagging(ProtectionReport report, Copy[] copies) => copies is [] ? null : new(
        FindingKind.LaggingStandby, Severity.Warning,
        $"The standby is behind, and its worst RPO is {RpoOf(report)}. {Examples(copies)}",
        $"Wait if {Status} shows progress. Otherwise run 'replication doctor' on both clusters, and check the network "
            + "between them.")
    { Groups = [.. copies.Select(copy => copy.Group)] };

    private static Finding? Outboxes(ProtectionReport.Types.Outbox[] pairs) => pairs is [] ? null : new(
        FindingKind.UnprotectedOutbox, Severity.Warning,
        "A failover can separate writes from their events, because only one of a store and its outbox's log has a "
            + $"working copy: {string.Join(", ", pairs.Take(MaxExamples).Select(p => $"'{p.Store}' and '{p.Log}'"))}"
            + (pairs.Length > MaxExamples ? $", and {pairs.Length - MaxExamples} more." : "."),
        $"Copy both or neither. {Status} shows which one has no copy, and why. If it is excluded, run 'replication "
            + "standby update --include NAME'.")
    { Groups = [.. pairs.SelectMany(pair => new[] { pair.Store, pair.Log }).Distinct()] };

    private static string Examples(Copy[] copies)
    {
        IGrouping<string, Copy>[] shown = [.. copies.GroupBy(ReasonOf).Take(MaxExamples)];
        int rest = copies.Length - shown.Sum(same => same.Count());
        return string.Join(' ', shown.Select(same =>
                $"'{same.First().Group}'{(same.Count() > 1 ? $" and {same.Count() - 1} more" : "")}: {same.Key}"))
            + (rest > 0 ? $" {Status} shows the other {rest}." : "");
    }

    private static string ReasonOf(Copy copy) => copy.Problem.Length > 0 ? copy.Problem : copy.State switch
    {
        CopyState.Copying => "Its copy is not complete yet.",
        CopyState.Copied when copy.HasRpoMs => $"Its RPO exceeds {Amounts.Of(GeoRules.MaxRpo)}.",
        CopyState.Copied => "Its RPO is unknown.",
        _ => "One of the clusters has no leader of it.",
    };
}
