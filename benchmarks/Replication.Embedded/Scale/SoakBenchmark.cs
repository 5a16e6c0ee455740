using System.Diagnostics;
using KvProcesses.Workloads;
using static Replication.Embedded.Scale.ScaleData;

namespace Replication.Embedded.Scale;

/// <summary>Writes random keys at a fixed rate: four puts for each delete. Latency counts from the scheduled time.
/// </summary>
internal sealed class SoakBenchmark(RemoteKeyValueStore store, int count, int rate)
{
    // Each writer owns its keys, so that the last version of each is known.
    private const int Writers = 250;

    private readonly int[] _versions = new int[count];
    private readonly Stopwatch _clock = Stopwatch.StartNew();
    private LatencyHistogram _latencies = new();
    private long _rejected;

    public static Task RunAsync(ScaleRun run, int count, int rate, int minutes, int seconds) =>
        run.WithServerAsync(async (store, node) =>
        {
            await KeysBenchmark.FillAsync(run, store, node, count, isRandom: false);
            SoakBenchmark soak = new(store, count, rate);
            await soak.MeasureAsync(run, node, Math.Max(1, minutes * 60 / seconds), TimeSpan.FromSeconds(seconds));
            int sample = await KeysBenchmark.VerifyAsync(run, store, node, count, soak._versions);
            Console.WriteLine($"The count of keys and {sample:N0} random reads are correct.");
        });

    private async Task MeasureAsync(ScaleRun run, Process node, int rows, TimeSpan interval)
    {
        Console.WriteLine("| Time | Writes/s | Rejected | p50 | p99 | Resident | Disk | Longest pause |");
        Console.WriteLine("| ---: | ---: | ---: | ---: | ---: | ---: | ---: | ---: |");
        int pauses = run.Pauses.Length;
        ParallelOptions options = new() { MaxDegreeOfParallelism = Writers, CancellationToken = run.Token };
        Task writing =
            Parallel.ForAsync(0, Writers, options, (writer, token) => WriteAsync(writer, rows * interval, token));
        for (int row = 1; row <= rows && !writing.IsFaulted; row++)
        {
            await UntilAsync(row * interval, run.Token);
            LatencyHistogram latencies = Interlocked.Exchange(ref _latencies, new());
            int[] recent = run.Pauses[pauses..];
            pauses += recent.Length;
            node.Refresh();
            Console.WriteLine($"| {(row * interval).TotalSeconds:N0} s | {latencies.Count / interval.TotalSeconds:N0} "
                + $"| {Interlocked.Exchange(ref _rejected, 0):N0} | {latencies.Quantile(0.5).TotalMilliseconds:N1} ms "
                + $"| {latencies.Quantile(0.99).TotalMilliseconds:N1} ms | {node.WorkingSet64 >> 20:N0} MiB "
                + $"| {run.DiskBytes >> 20:N0} MiB | {recent.DefaultIfEmpty().Max()} ms |");
        }

        await writing;
    }

    private async ValueTask WriteAsync(int writer, TimeSpan end, CancellationToken token)
    {
        for (int write = 0; _clock.Elapsed < end; write++)
        {
            TimeSpan due = TimeSpan.FromSeconds((((double)write * Writers) + writer) / rate);
            await UntilAsync(due, token);
            int number = (Random.Shared.Next(count / Writers) * Writers) + writer;
            int version = Random.Shared.Next(5) == 0 ? -1 : write + 1;
            KeyValueWriteResult result = version < 0
                ? await store.TryDeleteAsync(Key(number), cancellationToken: token)
                : await store.TryPutAsync(Key(number), Value(number, version), cancellationToken: token);
            if (result.Outcome == WriteOutcome.Rejected)
            {
                Interlocked.Increment(ref _rejected);
                continue;
            }

            ScaleRun.Require(result.Outcome == WriteOutcome.Committed, "The outcome of a write is unknown.");
            _latencies.Add(_clock.Elapsed - due);
            _versions[number] = version;
        }
    }

    private Task UntilAsync(TimeSpan time, CancellationToken token) =>
        Task.Delay(Math.Max(0, (int)Math.Ceiling((time - _clock.Elapsed).TotalMilliseconds)), token);
}
