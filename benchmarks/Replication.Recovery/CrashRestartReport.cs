using System.CommandLine;
using System.Diagnostics;
using System.Globalization;
using KvProcesses.Clients;
using KvProcesses.Processes;
using Replication.TestSupport;
using Replication.Tooling;

namespace Replication.Recovery;

/// <summary>Measures how long a single node with default options takes to serve after SIGKILL under load.</summary>
internal sealed class CrashRestartReport(NodeCluster cluster, VersionedKeys keys, CancellationToken limit)
{
    private const int Node = 1;

    public static Command CreateCommand(Func<ParseResult, string> nodeOf)
    {
        Command command = new("crash-restart", "Kills a node under write load, and times its restart.")
        {
            Symbols.Number("--keys", "Keys.", VersionedKeys.Writers, 100_000_000, 1_000_000),
            Symbols.Number("--kills", "Kills.", 1, 100, 7),
            Symbols.Number("--writes", "Mean overwrites before each kill.", 2, 100_000_000, 400_000),
            Symbols.Number("--batch", "Overwrites per request.", 1, 500, 50),
            Symbols.Number("--minutes", "Time limit.", 1, 600, 15),
            Symbols.TextArgument(
                "directory", "A published tool (default: the one beside this program).", isOptional: true),
        };
        command.SetAction(line => RunAsync(nodeOf(line), name => line.GetValue<int>(name)));
        return command;
    }

    private static async Task RunAsync(string node, Func<string, int> option)
    {
        using CancellationTokenSource limit = new(TimeSpan.FromMinutes(option("--minutes")));
        using TemporaryDirectory directory = new("replication-crash-restart");
        await using NodeCluster cluster = await NodeCluster.InitializeAsync(
            new NodeClusterOptions { Directory = directory.Path, Assembly = node, Nodes = 1 });
        Environment.SetEnvironmentVariable("DOTNET_STARTUP_HOOKS", typeof(StartupHook).Assembly.Location);
        Console.WriteLine($"{option("--keys"):N0} keys of 16 bytes with values of 100 bytes on one node. "
            + $"{VersionedKeys.Writers} writers overwrite {option("--batch")} random keys per request.");
        await new CrashRestartReport(cluster, new VersionedKeys(option("--keys")), limit.Token)
            .PrintAsync(option("--kills"), option("--writes"), option("--batch"));
    }

    private async Task PrintAsync(int kills, int writes, int batch)
    {
        await cluster.StartAllAsync();
        using (ClusterClient filler = new(cluster))
        {
            await keys.FillAsync(filler.Store, limit);
            await keys.CheckAsync(filler.Store, 0, limit);
        }

        Console.WriteLine("| Writes/s before the kill | Listening, ms | First read, ms | First write, ms | CPU, ms |");
        Console.WriteLine("| --- | --- | --- | --- | --- |");
        List<long> times = [];
        for (int kill = 0; kill < kills; kill++)
        {
            // The kills must fall at different distances from a checkpoint.
            double rate = await KillUnderLoadAsync((writes / 2) + Random.Shared.Next(writes), batch);
            times.Add(await RestartAsync(rate));
        }

        times.Sort();
        Console.WriteLine(
            $"Serving again: median {times[kills / 2]:N0} ms, longest {times[^1]:N0} ms (target 3,000 ms).");
        Console.WriteLine($"Longest collector pause: {LongestPause()} (target 50 ms).");
        using ClusterClient client = new(cluster);
        await keys.CheckAllAsync(client, Node).WaitAsync(limit);
        Console.WriteLine($"Every key has its last acknowledged value or a later one, after {keys.Writes:N0} writes.");
    }

    private async Task<double> KillUnderLoadAsync(int writes, int batch)
    {
        using ClusterClient client = new(cluster);
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(limit);
        (long before, Stopwatch watch) = (keys.Writes, Stopwatch.StartNew());
        Task load = keys.OverwriteAsync(client.Store, batch, stop.Token);
        while (keys.Writes - before < writes && !load.IsCompleted)
        {
            await Task.Delay(5, limit);
        }

        double rate = (keys.Writes - before) / watch.Elapsed.TotalSeconds;
        await cluster.KillAllAsync();
        await stop.CancelAsync();
        await load;
        return rate;
    }

    private async Task<long> RestartAsync(double rate)
    {
        // A new client has no reconnection backoff to wait out.
        using ClusterClient client = new(cluster);
        var watch = Stopwatch.StartNew();
        NodeProcess process = await cluster.StartAsync(Node);
        long listening = watch.ElapsedMilliseconds;
        while (!await TryReadAsync(client))
        {
            await Task.Delay(5, limit);
        }

        long read = watch.ElapsedMilliseconds;
        await keys.WriteAsync(client.Store, [0], limit);
        long written = watch.ElapsedMilliseconds;
        Console.WriteLine($"| {rate:N0} | {listening:N0} | {read:N0} | {written:N0} "
            + $"| {process.ProcessorTime.TotalMilliseconds:N0} |");
        await keys.CheckLatestAsync(client.Store, limit);
        return written;
    }

    private async Task<bool> TryReadAsync(ClusterClient client)
    {
        try
        {
            await keys.CheckAsync(client.Store, 0, limit);
            return true;
        }
        catch (QuorumUnavailableException)
        {
            return false;
        }
    }

    private string LongestPause() => File.ReadLines(cluster.LogFile(Node))
        .Select(line => line.Split(StartupHook.PausePrefix))
        .Max(parts => parts is [_, string pause] ? double.Parse(pause, CultureInfo.InvariantCulture) : (double?)null)
        is { } longest ? $"{longest:N1} ms" : "none reported";
}
