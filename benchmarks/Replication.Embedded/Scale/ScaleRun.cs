using System.Diagnostics;
using KvProcesses.Processes;

namespace Replication.Embedded.Scale;

/// <summary>Starts the node of one run, and reports what it uses.</summary>
internal sealed record ScaleRun(string Folder, string Node, long LimitBytes, CancellationToken Token)
{
    private static int _version;

    public string PauseFile => Path.Combine(Folder, "pauses");

    /// <summary>Gets the collector's pauses so far, in milliseconds.</summary>
    public int[] Pauses => [.. File.ReadLines(PauseFile).Select(int.Parse)];

    public long DiskBytes => new DirectoryInfo(Folder).EnumerateFiles("*", SearchOption.AllDirectories)
        .Sum(file => file.Exists ? file.Length : 0);

    public static ReplicationClient Connect(NodeCluster nodes) =>
        new(new ReplicationClientOptions { Endpoints = { nodes.Addresses[1] }, CallTimeout = TimeSpan.FromMinutes(5) });

    public static void Require(bool condition, string failure)
    {
        if (!condition)
        {
            throw new InvalidOperationException(failure);
        }
    }

    /// <summary>Puts new versions of random keys until a task ends, and returns the puts per second.</summary>
    public static async Task<double> OverwriteAsync(
        RemoteKeyValueStore store, int count, int writers, Func<int, int, byte[]> valueOf, Task until)
    {
        Stopwatch clock = Stopwatch.StartNew();
        int[] puts = await Task.WhenAll(Enumerable.Range(0, writers).Select(async _ =>
        {
            int done = 0;
            for (; !until.IsCompleted; done++)
            {
                int number = Random.Shared.Next(count);
                byte[] value = valueOf(number, Interlocked.Increment(ref _version));
                (await store.TryPutAsync(ScaleData.Key(number), value)).EnsureCommitted();
            }

            return done;
        }));
        await until;
        return puts.Sum() / clock.Elapsed.TotalSeconds;
    }

    /// <summary>Runs a benchmark on one server that has the memory limit and otherwise the default options.</summary>
    public async Task WithServerAsync(Func<RemoteKeyValueStore, Process, Task> use)
    {
        await using NodeCluster nodes = await NodeCluster.InitializeAsync(new NodeClusterOptions
        {
            Directory = Folder,
            Nodes = 1,
            Assembly = Node,
            Options = ["--memory-limit-bytes", $"{LimitBytes}"],
            Wrapper =
            [
                "env", $"DOTNET_STARTUP_HOOKS={typeof(StartupHook).Assembly.Location}",
                $"{StartupHook.FileVariable}={PauseFile}",
            ],
        });
        using Process server = Process.GetProcessById((await nodes.StartAsync(1)).ProcessId);
        using ReplicationClient client = Connect(nodes);
        try
        {
            await use(client.KeyValueStore("kv"), server);
        }
        catch
        {
            await Console.Error.WriteLineAsync(string.Join('\n', File.ReadLines(nodes.LogFile(1)).TakeLast(30)));
            throw;
        }
    }

    /// <summary>Prints progress to the standard error until some work ends.</summary>
    public async Task WatchAsync(Task work, Process node, Func<long> done)
    {
        Stopwatch clock = Stopwatch.StartNew();
        while (await Task.WhenAny(work, Task.Delay(TimeSpan.FromSeconds(15), CancellationToken.None)) != work)
        {
            node.Refresh();
            await Console.Error.WriteLineAsync(
                $"{clock.Elapsed.TotalSeconds:N0} s: {done():N0} done, {node.WorkingSet64 >> 20:N0} MiB resident, "
                + $"{DiskBytes >> 20:N0} MiB on disk, longest pause {Pauses.DefaultIfEmpty().Max()} ms");
        }

        await work;
    }

    /// <summary>Prints the result of a fill, and fails if the node exceeded its limit.</summary>
    public void Report(string data, Process node, TimeSpan load, long verified)
    {
        node.Refresh();
        Console.WriteLine("| Data | Load | Limit | Peak resident | Disk | Longest pause | Values verified |");
        Console.WriteLine("| --- | ---: | ---: | ---: | ---: | ---: | ---: |");
        Console.WriteLine($"| {data} | {load.TotalSeconds:N0} s | {LimitBytes >> 20:N0} MiB "
            + $"| {node.PeakWorkingSet64 >> 20:N0} MiB | {DiskBytes >> 20:N0} MiB "
            + $"| {Pauses.DefaultIfEmpty().Max()} ms | {verified:N0} |");
        Require(node.PeakWorkingSet64 <= LimitBytes, "The node exceeded its memory limit.");
    }
}
