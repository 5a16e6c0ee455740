using System.Diagnostics.Metrics;
using Replication.Diagnostics;
using Replication.Groups;
using Replication.Storage.Wal;

namespace Replication.Hosting;

/// <summary>Registers the gauges of a host.</summary>
internal static class HostGauges
{
    public static void Register(ReplicationMetrics metrics, WriteAheadLog log, Func<IEnumerable<ReplicaGroup>> groups)
    {
        metrics.Observe(
            MetricNames.LogSize, "By", "Payload bytes of the retained log.", () => Measure(status => status.LogBytes));
        metrics.Observe<long>(
            MetricNames.LogSpan, "By", "Disk that the write-ahead log of all groups takes.",
            () => [new Measurement<long>(log.RetainedBytes)]);
        metrics.Observe(
            MetricNames.ApplyLag, "{entry}", "How far the applied entry is behind the commit index.",
            () => Measure(status => status.Raft.CommitIndex - status.AppliedId.Index));

        IEnumerable<Measurement<long>> Measure(Func<GroupStatus, long> number) =>
            groups().OrderBy(group => group.Name, StringComparer.Ordinal).Select(group => new Measurement<long>(
                number(group.Status), new KeyValuePair<string, object?>(MetricNames.GroupName, group.Name)));
    }
}
