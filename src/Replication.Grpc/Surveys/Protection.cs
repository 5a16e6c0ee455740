using Replication.Grpc.Api.V1;

namespace Replication.Grpc.Surveys;

/// <summary>Reads a cluster's role and copies from the reports of its nodes.</summary>
internal static class Protection
{
    private const long MaxSilenceMs = 10_000;

    /// <summary>Finds the best view, which is that of the catalog's leader; null if no node has any.</summary>
    public static ProtectionReport? Of(Survey survey) => survey.Nodes
        .Select(node => (View: node.Report?.Protection, node.Report?.Record?.Version))
        .Where(each => each.View is not null)
        .OrderBy(each => (each.View!.Epoch, each.View.IsCurrent, each.Version, each.View.Problems.Count))
        .LastOrDefault().View;

    /// <summary>Tells whether the cluster has a standby, or is one.</summary>
    public static bool IsPaired(this ProtectionReport report) => report.PeerEndpoints.Count > 0;

    /// <summary>Tells whether the other cluster is known to be silent.</summary>
    public static bool IsCutOff(this ProtectionReport report) => report.IsCurrent && report.IsPaired()
        && (!report.HasSinceContactMs || report.SinceContactMs > MaxSilenceMs);
}
