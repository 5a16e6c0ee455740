using System.Diagnostics;
using KvProcesses.Processes;

namespace Replication.Embedded.Scale;

/// <summary>Measures servers of any release with many idle stores, when new and after a restart. Each figure is the
/// mean of the nodes.</summary>
internal static class IdleBenchmark
{
    public static async Task RunAsync(ScaleRun run, int groups, int nodes, int seconds)
    {
        string[] names = [.. Enumerable.Range(1, groups).Select(number => $"s{number}")];
        await using NodeCluster cluster = await NodeCluster.InitializeAsync(new NodeClusterOptions
        {
            Directory = run.Folder,
            Nodes = nodes,
            Assembly = run.Node,
            Options =
            [
                "--stores", string.Join(',', names), "--idle-heartbeat-interval", "30s", "--log-level", "Warning",
                "--election-timeout-min", "10s", "--election-timeout-max", "20s",
            ],
        });
        Console.WriteLine("| Start | Ready | All groups serve | Idle CPU | Resident | Descriptors | Disk |");
        Console.WriteLine("| --- | ---: | ---: | ---: | ---: | ---: | ---: |");
        foreach (string start in (string[])["New", "After SIGKILL"])
        {
            Stopwatch clock = Stopwatch.StartNew();
            NodeProcess[] started = await Task.WhenAll(cluster.NodeIds.Select(node =>
                cluster.StartAsync(node, launch => launch with { StartTimeout = TimeSpan.FromMinutes(10) })));
            TimeSpan ready = clock.Elapsed;
            await ReadAllAsync(cluster, names, run.Token);
            TimeSpan serving = clock.Elapsed;

            // Heartbeats slow down and compilation ends meanwhile.
            await Task.Delay(TimeSpan.FromSeconds(seconds / 2.0), run.Token);
            double before = started.Average(node => node.ProcessorTime.TotalSeconds);
            await Task.Delay(TimeSpan.FromSeconds(seconds), run.Token);
            double cores = (started.Average(node => node.ProcessorTime.TotalSeconds) - before) / seconds;
            Console.WriteLine($"| {start} | {ready.TotalSeconds:N1} s | {serving.TotalSeconds:N1} s | {cores:P2} "
                + $"| {started.Average(node => Read(node, process => process.WorkingSet64 >> 20)):N0} MiB "
                + $"| {started.Average(node => Read(node, process => process.HandleCount)):N0} "
                + $"| {(run.DiskBytes / nodes) >> 20:N0} MiB |");
            await cluster.KillAllAsync();
        }
    }

    private static long Read(NodeProcess node, Func<Process, long> figure)
    {
        using Process process = Process.GetProcessById(node.ProcessId);
        return figure(process);
    }

    private static async Task ReadAllAsync(NodeCluster cluster, string[] names, CancellationToken stop)
    {
        using ReplicationClient client = ScaleRun.Connect(cluster);
        ParallelOptions options = new() { MaxDegreeOfParallelism = 64, CancellationToken = stop };
        await Parallel.ForEachAsync(names, options, async (name, token) =>
        {
            while (true)
            {
                try
                {
                    await client.KeyValueStore(name).GetAsync(ScaleData.Key(0), cancellationToken: token);
                    return;
                }
                catch (ReplicationException) when (cluster.NodeIds.All(cluster.IsRunning))
                {
                    await Task.Delay(100, token);
                }
            }
        });
    }
}
