using Replication.Grpc.Api.V1;
using Replication.Grpc.Surveys;

namespace Replication.Grpc.Doctor;

/// <summary>The rules about a group's links to other clusters. Pure.</summary>
internal static class GeoRules
{
    public static readonly TimeSpan MaxRpo = TimeSpan.FromMinutes(1);

    // Only the leader talks to the other cluster. StandbyRules covers the links of a standby cluster.
    public static IEnumerable<Finding> Check(GroupReport view, GroupReport? earlier) =>
        view.Status.Role == GroupStatus.Types.Role.Leader
            ? view.Links.Where(link => !link.IsManaged || link.IsPaused).Select(link => FindingOf(view, link, earlier))
                .OfType<Finding>()
            : [];

    /// <summary>Names the groups without a copy in a cluster that protects others by single links.</summary>
    public static IEnumerable<Finding> FindUnlinked(Survey survey, Func<string, bool> isExamined)
    {
        ProtectionReport protection = Protection.Of(survey) ?? new();
        if (protection.IsPaired() || survey.Groups.FirstOrDefault(IsProtected) is not { } example)
        {
            return [];
        }

        // A standby without a whole link is an edge, or an unfinished restore.
        string[] unlinked =
        [
            .. from view in survey.Groups
               where view.Status.Role == GroupStatus.Types.Role.Leader && isExamined(view.Status.Group)
                   && !IsProtected(view) && view.GeoRole is LinkRole.Primary or LinkRole.Unspecified
                   && !protection.Excluded.Contains(Survey.StoreOf(view))
               select view.Status.Group,
        ];
        return unlinked is [] ? [] :
        [
            new(
                FindingKind.UnprotectedGroup, Severity.Warning,
                $"No standby has a whole copy, although other groups have one, such as '{Survey.StoreOf(example)}'. "
                    + "A failover of those would leave this data behind.",
                "To copy every store and log, now and later, run 'replication standby create --source ADDRESSES' on "
                    + "the standby. It adopts the links. Or add one with 'replication link create'. To do without a "
                    + "copy, run 'replication standby update --exclude NAME' here.")
            { Groups = unlinked },
        ];
    }

    private static bool IsProtected(GroupReport view) => !view.IsActiveActive && view.Links.Any(link => link.IsWhole);

    // A primary does not ask an edge for its recovery point.
    private static bool IsUnproven(GroupReport? view, string name) => view is { IsActiveActive: false }
        && view.Links.Any(link => link.Name == name && link is { IsWhole: true, HasRpoMs: false });

    private static Finding? FindingOf(GroupReport view, LinkReport link, GroupReport? earlier)
    {
        string store = Amounts.Argument(Survey.StoreOf(view));
        string arguments = $"{link.Name} --{(view.Kind == GroupReport.Types.Kind.Log ? "log" : "store")} {store}";
        string subject = $"Link '{link.Name}' to {string.Join(", ", link.PeerEndpoints)}";
        if (view.HasStoppedAfter && !link.IsManaged)
        {
            return new(
                FindingKind.StoppedStandby, Severity.Critical,
                $"{subject} has stopped copying, because the primary lacks this cluster's writes after revision "
                    + $"{view.StoppedAfter}, or cannot prove that it has them. This cluster may have the only copy.",
                $"Choose which history to keep. To follow the primary, run 'replication link failback {arguments}', "
                    + "which moves those writes into a report. To keep them, run "
                    + $"'replication link failover {arguments}' here.");
        }

        if (view.GeoRole == LinkRole.Fenced && !link.IsManaged)
        {
            return new(
                FindingKind.LaggingLink, Severity.Critical,
                $"{subject} is fenced. This cluster may have writes that the primary lacks, so it serves no writes "
                    + $"and copies nothing until it has failed back. {link.Error}".TrimEnd(),
                $"Run 'replication link failback {arguments}', which moves those writes into a divergence report. If "
                    + "a failback is already copying, wait for it. If it is the primary that has lost writes, or there "
                    + "is none, follow the evidence instead: a failover to this cluster keeps its writes.");
        }

        var rpo = TimeSpan.FromMilliseconds(link.RpoMs);
        (string State, string Remedy)? problem = link switch
        {
            { IsPaused: true } => ("is paused", $"Run 'replication link resume {arguments}'."),
            { PeerRole: LinkRole.Fenced } => ("has a fenced standby", "Run 'replication doctor' on that cluster."),
            _ when link.Error.Length > 0 || rpo > MaxRpo => (
                link.Error.Length > 0 ? "fails" : "is behind",
                "Run 'replication link status' and 'replication doctor' on both clusters, and check the network "
                    + "between them. A failover now "
                    + (link.HasRpoMs ? "would lose the writes within the RPO." : "could lose any number of writes.")
                    + (view.GeoRole != LinkRole.Standby || link.Error.Length == 0 ? ""
                        : " If the primary was restored or has other addresses, run "
                            + $"'replication link update {arguments} --source ADDRESSES'.")),
            _ when IsUnproven(view, link.Name) && IsUnproven(earlier, link.Name) => (
                "has no known complete copy",
                "Wait if 'replication link status' on the standby shows that it is copying a snapshot. Otherwise run "
                    + "'replication doctor' on both clusters."),
            _ => null,
        };
        return problem is not var (state, remedy) ? null : new(
            FindingKind.LaggingLink, Severity.Warning,
            $"{subject} {state}, and its RPO is {(link.HasRpoMs ? Amounts.Of(rpo) : "unknown")}. {link.Error}"
                .TrimEnd(),
            remedy);
    }
}
