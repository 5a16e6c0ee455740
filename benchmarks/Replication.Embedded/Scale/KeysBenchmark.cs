using System.Diagnostics;
using static Replication.Embedded.Scale.ScaleData;

namespace Replication.Embedded.Scale;

/// <summary>Fills a store, counts its keys and checks a random sample of its values.</summary>
internal static class KeysBenchmark
{
    private const int BatchKeys = 500;
    private const int RangeKeys = 1_000_000;
    private const int MaxSample = 1_000_000;

    public static Task RunAsync(ScaleRun run, int count, bool isRandom) => run.WithServerAsync(async (store, node) =>
    {
        Stopwatch clock = Stopwatch.StartNew();
        await FillAsync(run, store, node, count, isRandom);
        TimeSpan load = clock.Elapsed;
        int sample = await VerifyAsync(run, store, node, count, versions: null);
        run.Report($"{count:N0} keys, {(isRandom ? "random" : "ordered")}", node, load, sample);
    });

    public static Task FillAsync(
        ScaleRun run, RemoteKeyValueStore store, Process node, int count, bool isRandom,
        Func<long, byte[]>? valueOf = null)
    {
        long done = 0;
        ParallelOptions options = new() { MaxDegreeOfParallelism = 16, CancellationToken = run.Token };
        Task fill = Parallel.ForAsync(0L, ((count - 1) / BatchKeys) + 1, options, async (batch, token) =>
        {
            KeyValueBatch puts = new(BatchKeys);
            for (long at = batch * BatchKeys; at < Math.Min(count, (batch + 1) * BatchKeys); at++)
            {
                long number = isRandom ? Shuffled(at, count) : at;
                puts.Put(Key(number), valueOf?.Invoke(number) ?? Value(number));
            }

            while (await store.TryWriteAsync(puts, cancellationToken: token) is
                { Outcome: not WriteOutcome.Committed } result)
            {
                ScaleRun.Require(
                    result.Reason is not (RejectReason.DiskFull or RejectReason.MemoryFull) && !node.HasExited,
                    $"A batch ended as {result.Outcome} ({result.Reason}).");
                await Task.Delay(100, token);
            }

            Interlocked.Add(ref done, BatchKeys);
        });
        return run.WatchAsync(fill, node, () => done);
    }

    /// <summary>Checks the store against each key's last version, which is negative after a delete.</summary>
    /// <returns>How many keys were read.</returns>
    public static async Task<int> VerifyAsync(
        ScaleRun run, RemoteKeyValueStore store, Process node, int count, int[]? versions)
    {
        long found = 0;
        ParallelOptions options = new() { MaxDegreeOfParallelism = 2, CancellationToken = run.Token };
        Task counting = Parallel.ForAsync(0L, (count / RangeKeys) + 1, options, async (part, token) =>
        {
            KeyRange range = new(Key(part * RangeKeys), Key((part + 1) * RangeKeys));
            long keys = await store.CountAsync(range, cancellationToken: token);
            Interlocked.Add(ref found, keys);
        });
        await run.WatchAsync(counting, node, () => found);
        long expected = versions?.Count(version => version >= 0) ?? count;
        ScaleRun.Require(found == expected, $"The store has {found} keys instead of {expected}.");

        int sample = 0;
        options.MaxDegreeOfParallelism = 256;
        Task reading = Parallel.ForAsync(0, Math.Min(count / 10, MaxSample), options, async (_, token) =>
        {
            int number = Random.Shared.Next(count);
            int version = versions?[number] ?? 0;
            KeyValueReadResult read = await store.GetAsync(Key(number), cancellationToken: token);
            ScaleRun.Require(
                version < 0 ? !read.Found : read.Value.Span.SequenceEqual(Value(number, version)),
                $"Key {number} has the wrong value.");
            Interlocked.Increment(ref sample);
        });
        await run.WatchAsync(reading, node, () => sample);
        return sample;
    }
}
