using System.Diagnostics;
using System.Text;
using KvProcesses.Processes;
using Replication.Cli.Runtime;
using Replication.Hosting;
using Replication.Kv;
using Replication.Primitives;

namespace Replication.Embedded;

/// <summary>Measures the heap, collector pauses and restart time of a single node with many small keys.</summary>
/// <remarks>It collects as the tool does. <c>aims.sh</c> adds the tool's collector settings.</remarks>
internal static class IndexBenchmark
{
    private const int KeyBytes = 11;
    private const int InFlight = 256;
    private static readonly byte[] Value = new byte[16];

    public static async Task RunAsync(int[] sizes, TimeSpan duration)
    {
        BackgroundCollections.Start();
        EarlyCollections.Start();
        Console.WriteLine("| Keys | Longest pause, filling | Longest pause, overwriting | CPU per put | CPU per get "
            + "| Heap under load | Restart | Bytes per key |");
        Console.WriteLine("| ---: | ---: | ---: | ---: | ---: | ---: | ---: | ---: |");
        foreach (int keys in sizes)
        {
            using TemporaryDirectory files = new("replication-index");
            await using NodeCluster node =
                await NodeCluster.InitializeAsync(new NodeClusterOptions { Directory = files.Path, Nodes = 1 });
            long empty = await WithStoreAsync(node, HeapAsync, Minimize);
            string load = await WithStoreAsync(node, store => LoadAsync(store, keys, duration));
            GC.Collect();
            Stopwatch clock = Stopwatch.StartNew();
            TimeSpan restart = await WithStoreAsync(node, _ => Task.FromResult(clock.Elapsed));

            // The first start moves the log's tail into a checkpoint, so that the second holds only the index.
            await WithStoreAsync(node, HeapAsync, Minimize);
            long heap = await WithStoreAsync(node, HeapAsync, Minimize);
            Console.WriteLine($"| {keys:N0} | {load} | {restart.TotalSeconds:N1} s "
                + $"| {((double)(heap - empty) / keys) - KeyBytes:N0} |");
        }
    }

    private static async Task<string> LoadAsync(KeyValueStore store, int keys, TimeSpan duration)
    {
        int[] order = [.. Enumerable.Range(0, keys)];
        new Random(1).Shuffle(order);
        TimeSpan filling = await LongestPauseAsync(Parallel.ForEachAsync(
            order.Chunk(128), new ParallelOptions { MaxDegreeOfParallelism = 4 }, async (numbers, token) =>
            {
                KeyValueBatch batch = numbers.Aggregate(new KeyValueBatch(), (b, key) => b.Put(KeyOf(key), Value));
                Require(IsCommitted(await store.WriteAsync(batch, cancellationToken: token)));
            }));
        order = [];
        Task<LoadResult> puts = Loads.RunAsync([store], InFlight, duration, 0, new Call<KeyValueStore,
            KeyValueWriteResult>((target, _) => target.PutAsync(KeyOf(Random.Shared.Next(keys)), Value), IsCommitted));
        TimeSpan overwriting = await LongestPauseAsync(puts);
        LoadResult gets = await Loads.RunAsync([store], InFlight, duration / 4, 0, new Call<KeyValueStore,
            KeyValueReadResult>((target, _) => target.GetAsync(KeyOf(Random.Shared.Next(keys))), get => get.Found));
        Require((await puts).AsAsked == 1 && gets.AsAsked == 1);
        return $"{filling.TotalMilliseconds:N0} ms | {overwriting.TotalMilliseconds:N0} ms "
            + $"| {(await puts).ProcessorMicroseconds:N1} µs | {gets.ProcessorMicroseconds:N1} µs "
            + $"| {GC.GetTotalMemory(forceFullCollection: true) >> 20:N0} MiB";
    }

    private static void Minimize(ReplicaHostOptions options) => options.CheckpointLogBytes = 1 << 20;

    private static async Task<long> HeapAsync(KeyValueStore store)
    {
        await Task.Delay(TimeSpan.FromSeconds(3));
        return GC.GetTotalMemory(forceFullCollection: true);
    }

    private static async Task<T> WithStoreAsync<T>(
        NodeCluster node, Func<KeyValueStore, Task<T>> use, Action<ReplicaHostOptions>? configure = null)
    {
        await using ReplicaHost host = await EmbeddedCluster.StartHostAsync(node, ["kv"], leadsAll: true, configure);
        KeyValueStore store = host.KeyValueStore("kv");
        await store.GetAsync(KeyOf(0));
        return await use(store);
    }

    // The runtime keeps only the last collection of each kind. They are tens of milliseconds apart.
    private static async Task<TimeSpan> LongestPauseAsync(Task work)
    {
        long first = GC.GetGCMemoryInfo().Index;
        TimeSpan longest = TimeSpan.Zero;
        Thread sampler = new(() =>
        {
            while (!work.IsCompleted)
            {
                Thread.Sleep(5);
                foreach (GCKind kind in (GCKind[])[GCKind.Ephemeral, GCKind.Background, GCKind.FullBlocking])
                {
                    GCMemoryInfo last = GC.GetGCMemoryInfo(kind);
                    longest = last.Index > first ? ((TimeSpan[])[longest, .. last.PauseDurations]).Max() : longest;
                }
            }
        });
        sampler.Start();
        await work;
        sampler.Join();
        return longest;
    }

    private static byte[] KeyOf(int number) => Encoding.ASCII.GetBytes($"key{number:d8}");

    private static bool IsCommitted(KeyValueWriteResult result) => result.Outcome == WriteOutcome.Committed;

    private static void Require(bool succeeded)
    {
        if (!succeeded)
        {
            throw new InvalidOperationException("A put was not committed, or a get did not find its key.");
        }
    }
}
