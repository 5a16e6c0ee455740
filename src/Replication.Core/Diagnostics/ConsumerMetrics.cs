using System.Diagnostics.Metrics;

namespace Replication.Diagnostics;

/// <summary>The instruments of consumer instances, whose process may have no node.</summary>
internal static class ConsumerMetrics
{
    private static readonly Meter Meter = new(MetricNames.Meter);

    private static readonly Counter<long> Skipped = Meter.CreateCounter<long>(
        MetricNames.ConsumerSkipped, "{record}", "Trimmed records that a consumer skipped.");

    public static void CountSkipped(string log, string consumer, long records) =>
        Skipped.Add(records, Instruments.Group(log), new(MetricNames.ConsumerName, consumer));
}
