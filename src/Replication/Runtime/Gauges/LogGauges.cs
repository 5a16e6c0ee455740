using System.Diagnostics.Metrics;
using Replication.Diagnostics;
using Replication.Raft.Primitives;

namespace Replication.Runtime;

/// <summary>Measures a host's replicated logs and their named consumers.</summary>
/// <remarks>Only a leader reports them, because a follower that is cut off would repeat an old lag.</remarks>
internal sealed class LogGauges(Func<IEnumerable<HostedGroup>> groups)
{
    public void Register(ReplicationMetrics metrics)
    {
        metrics.Observe(
            MetricNames.LogRecordsSize, "By", "Leader: the size of the records that a replicated log keeps.",
            () => Logs().Select(log => new Measurement<long>(log.Info.SizeBytes, Instruments.Group(log.Name))));
        metrics.Observe(
            MetricNames.ConsumerLag, "{record}", "Leader: records that a consumer has not committed.",
            () => Measure((_, consumer) => consumer.Lag));
        metrics.Observe(
            MetricNames.ConsumerActive, null, "Leader: 1 if a consumer has an active instance.",
            () => Measure((_, consumer) => consumer.ActiveInstance is null ? 0 : 1));
        metrics.Observe(
            MetricNames.ConsumerTrimmed, "{record}", "Leader: records trimmed before a consumer committed them.",
            () => Measure((log, consumer) => Math.Max(0, consumer.Lag - log.Count)));
    }

    private IEnumerable<(string Name, LogInfo Info)> Logs() =>
        from hosted in groups()
        where hosted.Log is not null && hosted.Client.Status.Raft.Role == RaftRole.Leader
        let info = hosted.Log!.LocalInfo
        where info is not null
        select (hosted.Name, info);

    private IEnumerable<Measurement<long>> Measure(Func<LogInfo, LogConsumerInfo, long> read) =>
        from log in Logs()
        from consumer in log.Info.Consumers
        select new Measurement<long>(
            read(log.Info, consumer), Instruments.Group(log.Name), new(MetricNames.ConsumerName, consumer.Name));
}
