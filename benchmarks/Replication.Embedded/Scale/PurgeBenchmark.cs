using System.Diagnostics;
using KvProcesses.Processes;
using Replication.Hosting;

namespace Replication.Embedded.Scale;

/// <summary>Measures what the purge of a large store costs its writers. They should keep half their rate.</summary>
/// <remarks>They overwrite random keys, so the purge must rewrite every table.</remarks>
internal static class PurgeBenchmark
{
    private const int Writers = 64;
    private const int ValueBytes = 1000;

    public static async Task RunAsync(ScaleRun run, int mebibytes, int nodes, int seconds)
    {
        await using NodeCluster cluster = await NodeCluster.InitializeAsync(new()
        {
            Directory = run.Folder,
            Nodes = nodes,
            Assembly = run.Node,
            Options = ["--memory-limit-bytes", $"{run.LimitBytes}"],
        });
        await cluster.StartAllAsync();
        using ReplicationClient client = ScaleRun.Connect(cluster);
        RemoteKeyValueStore store = client.KeyValueStore("kv");
        int count = (int)(((long)mebibytes << 20) / ValueBytes);
        await Parallel.ForAsync(
            0, count, new ParallelOptions { MaxDegreeOfParallelism = 4 * Writers, CancellationToken = run.Token },
            async (number, token) =>
                (await store.TryPutAsync(ScaleData.Key(number), Value(number, 0), default, token)).EnsureCommitted());

        await PutAsync(store, count, Pause());
        double before = await PutAsync(store, count, Pause());
        Stopwatch clock = Stopwatch.StartNew();
        Task<PurgeResult> purge =
            client.PurgeAsync(["kv"], new() { StallTimeout = TimeSpan.FromMinutes(1) }, cancellationToken: run.Token);
        double during = await PutAsync(store, count, purge);
        TimeSpan time = clock.Elapsed;
        double after = await PutAsync(store, count, Pause());

        Console.WriteLine("| Store | Nodes | Purge | Puts/s before | Meanwhile | After | Share (target: 50%) |");
        Console.WriteLine("| ---: | ---: | ---: | ---: | ---: | ---: | ---: |");
        Console.WriteLine($"| {mebibytes:N0} MiB | {nodes} | {time.TotalSeconds:N1} s | {before:N0} | {during:N0} "
            + $"| {after:N0} | {200 * during / (before + after):N0}% |");
        ScaleRun.Require((await purge).IsComplete, string.Join('\n', (await purge).Remaining));

        Task Pause() => Task.Delay(TimeSpan.FromSeconds(seconds), run.Token);
    }

    private static byte[] Value(int number, int version)
    {
        byte[] value = new byte[ValueBytes];
        for (int at = 0; at < ValueBytes; at += 100)
        {
            ScaleData.Value(number, (version * ValueBytes) + at).CopyTo(value, at);
        }

        return value;
    }

    private static Task<double> PutAsync(RemoteKeyValueStore store, int count, Task until) =>
        ScaleRun.OverwriteAsync(store, count, Writers, Value, until);
}
