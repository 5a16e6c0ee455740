using System.Diagnostics;
using System.Text;
using KvProcesses.Processes;
using Replication.Hosting;
using Replication.Load.Measuring;

namespace Replication.Load.Parts;

/// <summary>Measures a partitioned store under the same load on three nodes and on six, and while it moves.</summary>
internal sealed class ScaleOutPart(PartRun run, NodeCluster nodes, PartitionedStore store)
{
    private const int ValueBytes = 256;
    private const int CallsPerSecond = 2000;

    private readonly byte[][] _keys =
        [.. Enumerable.Range(0, run.Count(1_000_000)).Select(number => Encoding.ASCII.GetBytes($"key{number:d8}"))];

    public static async Task RunAsync(PartRun run)
    {
        await using NodeCluster nodes =
            await NodeCluster.InitializeAsync(new() { Directory = run.Folder, Assembly = run.Tool });
        await nodes.StartAllAsync();
        using ReplicationClient client =
            new(new() { Endpoints = { nodes.Addresses[1] }, CallTimeout = TimeSpan.FromMinutes(1) });
        await client.CreateStoreAsync("data", GroupKind.KeyValueStore, new StoreLayout { Partitions = 12 });
        await new ScaleOutPart(run, nodes, await client.OpenPartitionedStoreAsync("data")).GrowAsync(client.Cluster);
    }

    private static async Task PutAsync(IKeyValueStore partition, byte[] key) =>
        (await partition.TryPutAsync(key, LoadKeys.RandomValue(ValueBytes))).EnsureCommitted();

    // A file may be deleted during the walk.
    private static double MebibytesIn(string folder) => new DirectoryInfo(folder)
        .EnumerateFiles("*", SearchOption.AllDirectories).Sum(file => file.Exists ? file.Length : 0) / 1048576.0;

    private async Task GrowAsync(ClusterAdmin cluster)
    {
        await FillAsync();
        await MeasureNodesAsync();
        await MeasurePausesAsync("scale/pause-still", () => Task.Delay(run.Seconds(10)));
        while (nodes.NodeIds.Count < 6)
        {
            int id = await nodes.StartNewAsync();
            await cluster.AddNodeAsync(new(new(id), nodes.Addresses[id]));
        }

        run.Record("scale/moves", (await cluster.PlanRebalanceAsync()).Moves.Count);
        Stopwatch clock = Stopwatch.StartNew();
        await MeasurePausesAsync("scale/pause", async () =>
        {
            await cluster.RebalanceAsync();
            run.Record("scale/seconds", clock.Elapsed.TotalSeconds);

            // The old replicas are freed, and leaders may still move.
            await Task.Delay(run.Seconds(3));
        });
        await MeasureNodesAsync();
        long count = await store.CountAsync("key");
        PartRun.Require(count == _keys.Length, $"The store has {count} keys instead of {_keys.Length}.");
    }

    private Task FillAsync() => Task.WhenAll(_keys.GroupBy(key => store.PartitionFor(key)).Select(async partition =>
    {
        foreach (byte[][] keys in partition.Chunk(500))
        {
            KeyValueBatch batch = new(keys.Length);
            Array.ForEach(keys, key => batch.Put(key, LoadKeys.RandomValue(ValueBytes)));
            (await partition.Key.TryWriteAsync(batch)).EnsureCommitted();
        }
    }));

    private async Task MeasureNodesAsync()
    {
        await LoadAsync(run.Seconds(10));
        Dictionary<int, TimeSpan> before = nodes.NodeIds.ToDictionary(id => id, id => nodes[id].ProcessorTime);
        int calls = await LoadAsync(run.Seconds(20));
        foreach (int id in nodes.NodeIds)
        {
            run.Record($"scale/cpu-{before.Count}", (nodes[id].ProcessorTime - before[id]).TotalMicroseconds / calls);
        }

        foreach (string folder in nodes.NodeIds.Select(nodes.DataDirectory))
        {
            double all = MebibytesIn(folder);
            run.Record($"scale/disk-{before.Count}", all);
            run.Record($"scale/data-{before.Count}", all - MebibytesIn(Path.Combine(folder, "wal")));
        }
    }

    // Starts puts and gets in turn at a fixed rate, however long they take. Returns their number.
    private async Task<int> LoadAsync(TimeSpan duration)
    {
        List<Task> calls = [];
        for (Stopwatch clock = Stopwatch.StartNew(); clock.Elapsed < duration; await Task.Delay(1))
        {
            for (double due = clock.Elapsed.TotalSeconds * run.Count(CallsPerSecond); calls.Count < due;)
            {
                byte[] key = _keys[Random.Shared.Next(_keys.Length)];
                calls.Add(calls.Count % 2 == 0 ? PutAsync(store.PartitionFor(key), key) : GetAsync(key));
            }
        }

        await Task.WhenAll(calls);
        return calls.Count;

        async Task GetAsync(byte[] key) => PartRun.Require((await store.GetAsync(key)).Found, "A key is missing.");
    }

    // Records each partition's longest time between two acknowledgements, which includes the writer's own wait.
    private async Task MeasurePausesAsync(string figure, Func<Task> start)
    {
        Task during = start();
        double[] longest = await Task.WhenAll(store.Partitions.Select(async (partition, index) =>
        {
            byte[] key = _keys.First(each => store.PartitionOf(each) == index);
            double pause = 0;
            for (Stopwatch clock = Stopwatch.StartNew(); !during.IsCompleted; clock.Restart())
            {
                await Task.Delay(10);
                await PutAsync(partition, key);
                pause = Math.Max(pause, clock.Elapsed.TotalMilliseconds);
            }

            return pause;
        }));
        await during;
        Array.ForEach(longest, pause => run.Record(figure, pause));
    }
}
