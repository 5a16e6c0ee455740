using System.Diagnostics;
using KvProcesses.Clients;
using KvProcesses.Workloads;
using Replication.Grpc;
using static Replication.Load.Geo.GeoBenchmark;
using static Replication.Load.Geo.GeoLoad;

namespace Replication.Load.Geo;

/// <summary>Measures the throughput, lag and switchover of a link.</summary>
internal sealed class LinkMeasurements(LinkedClusters clusters, int passes)
{
    private readonly IKeyValueStore _primary = clusters.Primary;

    public async Task ShippingAsync(int changes, double mirrorRate)
    {
        // The warm-up also creates most keys.
        await DrainAsync(2 * changes);
        SortedDictionary<int, List<double>> rates = new() { [0] = [], [80] = [], [200] = [] };
        for (int pass = 0; pass < passes; pass++)
        {
            foreach (int roundTrip in pass % 2 == 0 ? rates.Keys.Reverse() : rates.Keys)
            {
                clusters.Wan.SetRoundTrip(TimeSpan.FromMilliseconds(roundTrip));
                rates[roundTrip].Add(await DrainAsync(changes));
            }
        }

        foreach ((int roundTrip, List<double> each) in rates)
        {
            Print($"Link at {roundTrip} ms", Spread(each, " changes/s"));
        }

        double factor = SystemReport.Median(rates[80]) / mirrorRate;
        double share = SystemReport.Median(rates[200]) / SystemReport.Median(rates[0]);
        Print("Link at 80 ms ÷ make-mirror", $"{factor:F1}×", "at least 5×", factor >= 5);
        Print("Link at 200 ms ÷ link at 0 ms", $"{100 * share:F0}%", "at least 80%", share >= 0.8);
        clusters.Wan.SetRoundTrip(RoundTrip);
    }

    public async Task LagAsync(TimeSpan duration)
    {
        long before = await clusters.CatchUpAsync();
        Stopwatch clock = Stopwatch.StartNew();
        await SaturateAsync(() => clock.Elapsed < duration, _ => TryPutAsync(_primary));
        double full = (await clusters.CatchUpAsync() - before) / clock.Elapsed.TotalSeconds;
        Print("Full load at 80 ms, written and shipped", $"{full:N0} puts/s");

        LatencyHistogram lags = new();
        for (int pass = 0; pass < passes; pass++)
        {
            await SampleLagAsync(full / 2, duration, lags);
        }

        double rate = lags.Count / (duration * passes).TotalSeconds;
        double p99 = lags.Quantile(0.99).TotalMilliseconds;
        Print(
            $"Lag at {rate:N0} puts/s, {100 * rate / full:F0}% of full load",
            $"p50 {lags.Quantile(0.5).TotalMilliseconds:F0} ms, p99 {p99:F0} ms",
            "p99 under 250 ms at half load",
            p99 < 250 && rate >= 0.48 * full);
    }

    public async Task SwitchoverAsync()
    {
        using GeoReplicationClient client = clusters.ConnectFromEast();
        List<double> pauses = [];
        while (pauses.Count < 2 * passes)
        {
            TimedPut[] puts = await PaceAsync(client.KeyValueStore(ClusterClient.Group), 200, async acknowledged =>
            {
                await NextPutAsync(acknowledged);
                await Task.Delay(500);
                await (pauses.Count % 2 == 0 ? clusters.West : clusters.East).SwitchoverAsync(LinkedClusters.Link);
                await NextPutAsync(acknowledged);
            });
            pauses.Add(puts.Zip(puts.Skip(1), (one, next) => Milliseconds(one.Acknowledged, next.Acknowledged)).Max());
        }

        Print($"Write pause in {pauses.Count} switchovers", Spread(pauses, " ms"), "under 2 s", pauses.Max() < 2000);
    }

    // Returns the changes per second from the arrival of a backlog's first batch to that of its last.
    private async Task<double> DrainAsync(int changes)
    {
        await clusters.West.PauseAsync(LinkedClusters.Link);
        await SaturateAsync(() => Interlocked.Decrement(ref changes) >= 0, _ => TryPutAsync(_primary));
        long paused = await clusters.StandbyRevisionAsync(), first = paused;
        await clusters.West.ResumeAsync(LinkedClusters.Link);
        await UntilAsync("the link to resume", async () => (first = await clusters.StandbyRevisionAsync()) > paused);
        Stopwatch clock = Stopwatch.StartNew();
        long end = await clusters.CatchUpAsync();
        return end > first ? (end - first) / clock.Elapsed.TotalSeconds
            : throw new InvalidOperationException("The backlog arrived between two polls. Raise --changes.");
    }

    private async Task SampleLagAsync(double rate, TimeSpan duration, LatencyHistogram lags)
    {
        Task<TimedPut[]> load = PaceAsync(_primary, rate, _ => Task.Delay(duration));
        List<(long Revision, long Seen)> samples = [];
        await UntilAsync("the load to end", async () => await SampleAsync() > 0 && load.IsCompleted);
        long end = await clusters.PrimaryRevisionAsync();
        await UntilAsync("the standby to catch up", async () => await SampleAsync() >= end);
        int sample = 0;
        foreach (TimedPut put in (await load).OrderBy(put => put.Revision))
        {
            sample = samples.FindIndex(sample, each => each.Revision >= put.Revision);
            lags.Add(Stopwatch.GetElapsedTime(put.Acknowledged, samples[sample].Seen));
        }

        async Task<long> SampleAsync()
        {
            samples.Add((await clusters.StandbyRevisionAsync(), Stopwatch.GetTimestamp()));
            return samples[^1].Revision;
        }
    }
}
