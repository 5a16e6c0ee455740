using System.Diagnostics.Metrics;
using Replication.Diagnostics;
using Replication.Geo;

namespace Replication.Cluster.Standby.Shell;

/// <summary>Measures a cluster that has a standby, or is one. What is unknown is left out.</summary>
internal static class StandbyMetrics
{
    private static readonly TimeSpan MaxSilence = TimeSpan.FromSeconds(10);

    public static void Observe(ReplicationMetrics metrics, StandbyAgent agent)
    {
        metrics.Observe<long>(
            MetricNames.StandbyRole, null, "1, tagged with the cluster's role.",
            () => agent.Record is { IsPaired: true } pair
                ? [new(1, Tag(MetricNames.StandbyState, NameOf(pair.Role)))]
                : []);
        Observe<long>(
            MetricNames.StandbyUp, null, "1 while the other cluster responds.",
            now => [new(now.SinceContact <= MaxSilence ? 1 : 0)]);
        Observe<double>(
            MetricNames.StandbyRpo, "s", "The worst recovery point of the groups that are not excluded.",
            now => now.Rpo is { } rpo ? [new(rpo.TotalSeconds)] : []);
        Observe(
            MetricNames.StandbyUnprotected, null, "1 if a group that is not excluded has no known copy.",
            now => now.Groups.Where(group => group.State != CopyState.Excluded).Select(Measure));
        Observe<long>(
            MetricNames.StandbyUnprotectedOutboxes, "{outbox}", "The outboxes that a failover can split.",
            now => [new(now.UnprotectedOutboxes.Count)]);
        Observe<long>(
            MetricNames.StandbyProblems, "{problem}", "The problems of the pair that need an operator.",
            now => [new(now.Problems.Count)]);

        void Observe<T>(string name, string? unit, string text, Func<StandbyStatus, IEnumerable<Measurement<T>>> read)
            where T : struct =>
            metrics.Observe(name, unit, text, () => agent.LastStatus is { Role: not null } now ? read(now) : []);
    }

    private static KeyValuePair<string, object?> Tag(string name, string value) => new(name, value);

    private static Measurement<long> Measure(GroupCopy group) => new(
        group.State == CopyState.Copied ? 0 : 1,
        Tag(MetricNames.GroupName, group.Name),
        Tag(MetricNames.StandbyState, group.State switch
        {
            CopyState.Copied => "copied",
            CopyState.Copying => "copying",
            CopyState.Unprotected => "unprotected",
            _ => "unknown",
        }));

    private static string NameOf(GeoRole role) => role switch
    {
        GeoRole.Primary => "primary",
        GeoRole.Standby => "standby",
        GeoRole.Draining => "draining",
        _ => "fenced",
    };
}
