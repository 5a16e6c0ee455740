using System.Diagnostics;
using Harness.Operations;
using KvProcesses.Workloads;
using Replication;

namespace Harness.Soak;

/// <summary>A client that stays: puts and gets at a fixed rate, on a fixed set of keys.</summary>
internal sealed class SteadyLoad(ReplicationClient client)
{
    private const int Keys = 10_000;
    private const int Workers = 5;
    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(100);
    private LatencyHistogram _puts = new();
    private LatencyHistogram _gets = new();

    public Task RunAsync(Failures failures, CancellationToken stop) => Task.WhenAll(
        Enumerable.Range(0, Workers).Select(n => failures.RepeatAsync("load", () => WorkAsync(n, stop), stop)));

    /// <summary>Adds the latencies since the last sample.</summary>
    public void Sample(Sampler sampler)
    {
        sampler.Add("puts", Plateau.Latency, Interlocked.Exchange(ref _puts, new()).Quantile(0.99).TotalMilliseconds);
        sampler.Add("gets", Plateau.Latency, Interlocked.Exchange(ref _gets, new()).Quantile(0.99).TotalMilliseconds);
    }

    private async Task WorkAsync(int worker, CancellationToken stop)
    {
        IKeyValueStore store = client.KeyValueStore(worker % 2 == 0 ? Names.Store : Names.Partitioned);
        byte[] value = new byte[1024];
        using PeriodicTimer timer = new(Interval);
        while (await timer.WaitForNextTickAsync(stop))
        {
            string key = $"load/{Random.Shared.Next(Keys)}";
            Random.Shared.NextBytes(value);
            long began = Stopwatch.GetTimestamp();
            (await store.PutAsync(key, value, cancellationToken: stop)).EnsureCommitted();
            long written = Stopwatch.GetTimestamp();
            await store.GetAsync(key, cancellationToken: stop);
            _puts.Add(Stopwatch.GetElapsedTime(began, written));
            _gets.Add(Stopwatch.GetElapsedTime(written));
        }
    }
}
