using System.Diagnostics.Metrics;
using Replication.Raft.Primitives;

namespace Replication.Diagnostics;

/// <summary>The conventions that the meters of all packages share.</summary>
internal static class Instruments
{
    // From a read in memory to the default write timeout. An exporter's own buckets assume milliseconds.
    private static readonly InstrumentAdvice<double> Seconds = new()
    {
        HistogramBucketBoundaries =
            [0.0001, 0.00025, 0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10],
    };

    /// <summary>Describes the meter of a node.</summary>
    /// <remarks>The identity is on the meter, because a tag on each measurement would be hashed on each call.</remarks>
    public static MeterOptions OfNode(Guid cluster, NodeId node) => new(MetricNames.Meter)
    {
        Tags = [new(MetricNames.ClusterId, cluster.ToString()), new(MetricNames.NodeId, node.Value)],
    };

    public static Histogram<double> CreateDuration(this Meter meter, string name, string description) =>
        meter.CreateHistogram(name, "s", description, tags: null, Seconds);

    public static KeyValuePair<string, object?> Group(string name) => new(MetricNames.GroupName, name);
}
