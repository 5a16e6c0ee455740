using System.CommandLine;
using System.Globalization;
using KvProcesses.Processes;
using Replication.Recovery;
using Replication.Tooling;

CultureInfo.CurrentCulture = CultureInfo.InvariantCulture;
RootCommand command = new("Measures restarts and a planned stop of the leader.")
{
    Symbols.NumberArgument("keys", "Keys (default, or 0: 1000000).", min: 0),
    Symbols.NumberArgument("bytes", "Bytes per value (default, or 0: 256).", min: 0),
    Symbols.NumberArgument("repetitions", "Repetitions (default, or 0: 5).", min: 0),
    Symbols.TextArgument("directory", "A published KvNode (default: the one beside this program).", isOptional: true),
};
command.SetAction(line => MeasureAsync(
    NodeOf(line),
    line.GetValue<int?>("keys") is int keys and > 0 ? keys : 1_000_000,
    line.GetValue<int?>("bytes") is int bytes and > 0 ? bytes : 256,
    line.GetValue<int?>("repetitions") is int repetitions and > 0 ? repetitions : 5));
Command rolling = new("rolling-restart", "Restarts each node in turn under write load.")
{
    Symbols.NumberArgument("rounds", "Restarts of each node (default, or 0: 5).", min: 0),
    Symbols.TextArgument("directory", "A published KvNode (default: the one beside this program).", isOptional: true),
};
rolling.SetAction(line => RollingRestartReport.PrintAsync(
    NodeOf(line), line.GetValue<int?>("rounds") is int rounds and > 0 ? rounds : 5));
command.Add(rolling);
command.Add(CrashRestartReport.CreateCommand(NodeOf));
return CommandRunner.Run(command, args);

static string NodeOf(ParseResult line) =>
    line.GetValue<string>("directory") is { } path ? Path.Combine(path, "KvNode.dll") : KvNodeProgram.Assembly;

static async Task MeasureAsync(string node, int keys, int bytes, int repetitions)
{
    using TemporaryDirectory directory = new("replication-recovery");
    await using FilledCluster cluster = await FilledCluster.StartAsync(directory.Path, node, keys, bytes);
    Console.WriteLine($"{keys:N0} keys of {bytes} bytes on three nodes.");

    await ShowAsync("a follower that was stopped serves again",
        () => cluster.RestartFollowerAsync(isKilled: false));
    await ShowAsync("a follower that was killed serves again", () => cluster.RestartFollowerAsync(isKilled: true));
    await ShowAsync("writes stop when the leader is stopped as planned", cluster.StopLeaderAsync);

    async Task ShowAsync(string what, Func<Task<double>> measure)
    {
        List<double> results = [];
        for (int i = 0; i < repetitions; i++)
        {
            results.Add(await measure());
        }

        results.Sort();
        Console.WriteLine(
            $"{what}: median {results[results.Count / 2]:N0} ms, {results[0]:N0} to {results[^1]:N0}");
    }
}
