using System.Diagnostics;
using Replication.Federation;
using Replication.Grpc;
using Replication.Kv;

namespace Replication.Embedded.Federated;

/// <summary>Measures a federated reader in this process over remote clusters.</summary>
internal sealed class FederationBenchmark(RemoteCluster main, RemoteCluster other, TimeSpan phase)
{
    private static readonly ReadOnlyMemory<byte>[] Keys = [.. RemoteCluster.Keys("", RemoteCluster.HotKeys)];
    private static readonly ReadOnlyMemory<byte>[] Mounted = [.. RemoteCluster.Keys("main/", RemoteCluster.HotKeys)];

    private readonly RemoteKeyValueStore _store = main.Connect().KeyValueStore("a");
    private readonly ReplicationClient _otherClient = other.Connect();

    private delegate ValueTask<bool> Read(int key);

    public static async Task RunAsync(TimeSpan phase)
    {
        await using RemoteCluster main = await RemoteCluster.StartAsync(3), other = await RemoteCluster.StartAsync(1);
        FederationBenchmark benchmark = new(main, other, phase);
        Comparison.ShowHeader();
        await benchmark.OverheadAsync();
        await benchmark.IsolationAsync();
        await benchmark.HedgingAsync();
        await benchmark.ScanMemoryAsync();
    }

    private static Read Through(FederatedReader reader) => async key => (await reader.GetAsync(Mounted[key])).Found;

    /// <summary>Makes the reads in turn, one at a time, and returns the latencies of each in microseconds.</summary>
    private static async Task<List<double>[]> TimeAsync(TimeSpan duration, params Read[] reads)
    {
        List<double>[] latencies = Array.ConvertAll(reads, _ => new List<double>());
        for (long start = Stopwatch.GetTimestamp(); Stopwatch.GetElapsedTime(start) < duration;)
        {
            for (int i = 0; i < reads.Length; i++)
            {
                long begun = Stopwatch.GetTimestamp();
                latencies[i].Add(await reads[i](latencies[i].Count % Keys.Length)
                    ? Stopwatch.GetElapsedTime(begun).TotalMicroseconds
                    : throw new InvalidOperationException("A stored key was not found."));
            }
        }

        return latencies;
    }

    private FederatedReader Reader(IFederatedSource[] copies, bool hedges = true) => new(options =>
    {
        // The first copy is local, so that ranking by latency does not route around it.
        options.Region = "0";
        options.HedgeBudget = hedges ? options.HedgeBudget : 0;
        for (int i = 0; i < copies.Length; i++)
        {
            options.AddSource($"{i}", copies[i], region: $"{i}");
        }

        options.AddSource("other", StoreSource.Primary(_otherClient.KeyValueStore("a")));
        options.Mount("main/", copies.Select((_, i) => $"{i}"));
        options.Mount("other/", "other");
    });

    private async Task OverheadAsync()
    {
        StoreSource source = StoreSource.Primary(_store);
        await using FederatedReader one = Reader([source]), two = Reader([source, source]);
        Read[] reads = [async key => (await _store.GetAsync(Keys[key])).Found, Through(one), Through(two)];
        await TimeAsync(4 * phase, reads);
        double[] medians = Array.ConvertAll(await TimeAsync(2 * phase, reads), times => times.Quantile(0.5));
        Comparison.Show("p50 in µs: direct, and through a mount", medians[0], medians[1], 1.1);
        Comparison.Show("p50 in µs: direct, and through a mount that can hedge", medians[0], medians[2], 1.1);
    }

    private async Task IsolationAsync()
    {
        List<double> idle = [], healthy = [], hung = [];
        await BesideOtherAsync(phase, burst: 20, isHung: false);
        for (int pass = 0; pass < 3; pass++)
        {
            healthy.Add(await BesideOtherAsync(phase / 2, burst: 2, isHung: false));
            idle.Add(await BesideOtherAsync(phase / 2, burst: 0, isHung: false));
            other.Nodes[1].Pause();
            hung.Add(await BesideOtherAsync(phase, burst: 2, isHung: true));
            other.Nodes[1].Resume();
            await _otherClient.KeyValueStore("a").GetAsync(Keys[0]);
        }

        Comparison.Show("p99 in µs: another source healthy, and hung", healthy.Quantile(0.5), hung.Quantile(0.5), 1.1);
        Comparison.Show("p99 in µs: another source unused, and hung", idle.Quantile(0.5), hung.Quantile(0.5), 1.1);
    }

    /// <summary>Returns the main mount's p99 while the other mount gets a burst of reads every 10 ms.</summary>
    private async Task<double> BesideOtherAsync(TimeSpan duration, int burst, bool isHung)
    {
        // A new reader has a closed circuit, so the measurement includes the queueing and the timeouts that open it.
        await using FederatedReader reader = Reader([StoreSource.Primary(_store)]);
        Task<List<double>[]> measured = TimeAsync(duration, Through(reader));
        List<Task<FederatedValue>> background = [];
        using PeriodicTimer timer = new(TimeSpan.FromMilliseconds(10));
        while (await timer.WaitForNextTickAsync() && !measured.IsCompleted)
        {
            background.AddRange(Enumerable.Range(0, burst)
                .Select(_ => reader.GetAsync("other/key", new(Partial: PartialResults.AllowAny)).AsTask()));
        }

        return (await Task.WhenAll(background)).Count(read => read.Coverage.IsComplete == isHung) > background.Count / 2
            ? throw new InvalidOperationException($"The other source was not {(isHung ? "hung" : "healthy")}.")
            : (await measured)[0].Quantile(0.99);
    }

    private async Task HedgingAsync()
    {
        RemoteKeyValueStore first = main.Connect(1).KeyValueStore("a"), second = main.Connect(2).KeyValueStore("a");
        await TimeAsync(phase / 2, async key => (await first.GetAsync(Keys[key])).Found,
            async key => (await second.GetAsync(Keys[key])).Found);
        SlowReplica[][] replicas = [[new(first, 0.02), new(second, 0)], [new(first, 0.02), new(second, 0)]];
        await using FederatedReader plain = Reader(replicas[0], hedges: false), hedged = Reader(replicas[1]);
        List<double>[] times = await TimeAsync(2 * phase, Through(plain), Through(hedged));
        Comparison.Show("p99 in µs: without and with hedging",
            times[0].Quantile(0.99), times[1].Quantile(0.99), 1 / 3d);
        Comparison.Show("Requests: without and with hedging",
            replicas[0].Sum(replica => replica.Requests), replicas[1].Sum(replica => replica.Requests), 1.05);
    }

    private async Task ScanMemoryAsync()
    {
        string[] stores = RemoteCluster.Stores;
        await using FederatedReader reader = new(options => Array.ForEach(stores, name =>
        {
            options.AddSource(name, StoreSource.Primary(_otherClient.KeyValueStore(name))).Timeout *= 10;
            options.Mount("", name).Union = true;
        }));
        await FillAsync("small/", 100_000);
        await FillAsync("large/", 1_000_000);
        await PeakAsync("small/", 100_000);
        Comparison.Show("Peak live heap in KiB: scans of 100,000 and 1,000,000 entries",
            await PeakAsync("small/", 100_000), await PeakAsync("large/", 1_000_000), 1.1);

        // Keys alternate between the stores, so that every page merges all four.
        Task FillAsync(string prefix, int count) => Task.WhenAll(stores.Select((name, i) => RemoteCluster.FillAsync(
            _otherClient.KeyValueStore(name), RemoteCluster.Keys(prefix, count).Where((_, n) => n % 4 == i))));

        async Task<double> PeakAsync(string prefix, int count)
        {
            long seen = 0, peak = 0;
            await foreach (KeyValueItem _ in reader.ScanAsync(KeyRange.Prefix(prefix)))
            {
                peak = ++seen % (count / 20) == 0 ? Math.Max(peak, GC.GetTotalMemory(forceFullCollection: true)) : peak;
            }

            return seen == count ? peak / 1024d : throw new InvalidOperationException($"Read {seen} of {count} keys.");
        }
    }
}
