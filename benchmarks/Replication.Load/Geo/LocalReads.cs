using System.Diagnostics;
using KvProcesses.Workloads;
using Replication.Kv;

namespace Replication.Load.Geo;

/// <summary>Times reads outside the writer's region. One that is faster than a WAN round trip made none.</summary>
internal static class LocalReads
{
    // Longer than the staleness bound, so the node must renew its proof meanwhile.
    private static readonly TimeSpan Duration = TimeSpan.FromSeconds(3);

    public static async Task MeasureAsync(string where, IKeyValueStore reader, IKeyValueStore writer)
    {
        ReadConsistency[] levels =
        [
            ReadConsistency.Session((await writer.PutAsync("local", "value")).SessionToken),
            ReadConsistency.BoundedStaleness(TimeSpan.FromSeconds(2)), ReadConsistency.ConsistentPrefix,
        ];
        await GeoLoad.PaceAsync(writer, 100, async _ =>
        {
            // The first reads wait for the token's write and for the first proof of staleness.
            await TimeAsync(reader, TimeSpan.FromMilliseconds(500), levels);
            LatencyHistogram times = await TimeAsync(reader, Duration, levels);
            GeoBenchmark.Print(
                $"Session, bounded and prefix reads, {where}", Describe(times), "no WAN round trip",
                times.Maximum < GeoBenchmark.RoundTrip);
        });
    }

    public static async Task<LatencyHistogram> TimeAsync(
        IKeyValueStore reader, TimeSpan duration, params ReadConsistency[] levels)
    {
        LatencyHistogram times = new();
        for (Stopwatch clock = Stopwatch.StartNew(); clock.Elapsed < duration; await Task.Delay(2))
        {
            foreach (ReadConsistency level in levels)
            {
                long start = Stopwatch.GetTimestamp();
                await reader.GetAsync("local", level);
                times.Add(Stopwatch.GetElapsedTime(start));
            }
        }

        return times;
    }

    public static string Describe(LatencyHistogram times) =>
        $"p50 {times.Quantile(0.5).TotalMilliseconds:F2} ms, p99 {times.Quantile(0.99).TotalMilliseconds:F1} ms, "
        + $"slowest of {times.Count:N0}: {times.Maximum.TotalMilliseconds:F0} ms";
}
