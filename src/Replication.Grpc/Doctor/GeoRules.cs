using Replication.Grpc.Api.V1;
using Replication.Primitives;

namespace Replication.Grpc.Doctor;

/// <summary>The rules about a group's links to other clusters. Pure.</summary>
internal static class GeoRules
{
    private static readonly TimeSpan MaxRpo = TimeSpan.FromMinutes(1);

    // Only the leader talks to the other cluster.
    public static IEnumerable<Finding> Check(GroupReport view) => view.Status.Role == GroupStatus.Types.Role.Leader
        ? view.Links.Select(link => FindingOf(view, link)).OfType<Finding>()
        : [];

    private static Finding? FindingOf(GroupReport view, LinkReport link)
    {
        string store = view.Members.Placed ? PartitionName.StoreOf(view.Status.Group) : view.Status.Group;
        string arguments = $"{link.Name} --{(view.Kind == GroupReport.Types.Kind.Log ? "log" : "store")} {store}";
        string subject = $"Link '{link.Name}' to {string.Join(", ", link.PeerEndpoints)}";
        if (view.GeoRole == LinkRole.Fenced)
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
                    + "between them. A failover now would lose the writes within the RPO."
                    + (view.GeoRole != LinkRole.Standby || link.Error.Length == 0 ? ""
                        : " If the primary was restored or has other addresses, run "
                            + $"'replication link update {arguments} --source ADDRESSES'.")),
            _ => null,
        };
        return problem is not var (state, remedy) ? null : new(
            FindingKind.LaggingLink, Severity.Warning,
            $"{subject} {state}, and its RPO is {(link.HasRpoMs ? Amounts.Of(rpo) : "unknown")}. {link.Error}"
                .TrimEnd(),
            remedy);
    }
}
