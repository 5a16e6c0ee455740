using System.CommandLine;
using KvProcesses.Processes;
using Replication.TestSupport;
using Replication.Tooling;

namespace Replication.Embedded.Scale;

/// <summary>The benchmarks of large data, long runs and many groups. Linux only.</summary>
internal static class ScaleCommand
{
    private static readonly Option<int> Limit = Symbols.Number("--limit-mib", "The memory limit.", 16, 1 << 20, 1024);
    private static readonly Option<int> Timeout =
        Symbols.Number("--timeout", "Minutes after which the run fails.", 1, 1440, 60);

    private static readonly Option<string> Node =
        Symbols.Text("--node", "path", "Replication.Cli.dll of any build.", KvNodeProgram.Assembly);

    public static Command Create()
    {
        Option<int> count = Symbols.Number("--count", "Keys or records.", 1000, int.MaxValue, 1_000_000);
        Option<bool> random = Symbols.Flag("--random", "Loads the keys in random order.");
        Option<bool> inProcess = Symbols.Flag("--in-process", "Runs here, without the tool's runtime settings.");
        Option<int> rate = Symbols.Number("--rate", "Writes per second.", 1, 1_000_000, 5000);
        Option<int> minutes = Symbols.Number("--minutes", "Length; 0 for one interval.", 0, 1440, 30);
        Option<int> interval = Symbols.Number("--interval", "Seconds for each row.", 1, 3600, 60);
        Option<int> groups = Symbols.Number("--groups", "Stores.", 1, 15_000, 10_000);
        Option<int> nodes = Symbols.Number("--nodes", "Processes.", 1, 5, 3);
        Option<int> items = Symbols.Number("--items", "Items, in millions.", 1, 100, 5);
        Option<int> pass = Symbols.Number("--pass", "Seconds for each pass of puts.", 1, 3600, 10);
        Option<int> size = Symbols.Number("--mib", "The size of the store.", 1, 1 << 20, 5 << 10);
        return new("scale", "Measures memory, disk and pauses with much data, over time, and with many groups.")
        {
            Of("keys", "Fills a server's store and reads it back.", [count, random, Limit, Node], (line, run) =>
                KeysBenchmark.RunAsync(run, line.GetValue(count), line.GetValue(random))),
            Of("log", "Fills an embedded node's log and reads it back.", [count, inProcess, Limit], (line, run) =>
                line.GetValue(inProcess)
                    ? RecordsBenchmark.RunAsync(run, line.GetValue(count))
                    : RecordsBenchmark.RelaunchAsync()),
            Of("soak", "Overwrites and deletes at a fixed rate.", [count, rate, minutes, interval, Limit, Node],
                (line, run) => SoakBenchmark.RunAsync(
                    run, line.GetValue(count), line.GetValue(rate), line.GetValue(minutes), line.GetValue(interval))),
            Of("index-writes", "Compares puts with and without indexes.", [count, pass, Node], (line, run) =>
                IndexBenchmark.WritesAsync(run, line.GetValue(count), line.GetValue(pass))),
            Of("index-build", "Builds an index under writes, and reads it.", [items, pass, Limit, Node], (line, run) =>
                IndexBenchmark.BuildsAsync(run, 1_000_000 * line.GetValue(items), line.GetValue(pass))),
            Of("purge", "Purges a store under writes.", [size, nodes, pass, Limit, Node], (line, run) =>
                PurgeBenchmark.RunAsync(run, line.GetValue(size), line.GetValue(nodes), line.GetValue(pass))),
            Of("idle", "Measures servers with idle groups.", [groups, nodes, interval, Node], (line, run) =>
                IdleBenchmark.RunAsync(run, line.GetValue(groups), line.GetValue(nodes), line.GetValue(interval))),
        };
    }

    private static Command Of(string name, string description, Option[] options, Func<ParseResult, ScaleRun, Task> act)
    {
        Command command = new(name, description) { Timeout };
        Array.ForEach(options, command.Add);
        command.SetAction(async (line, interrupted) =>
        {
            using var stop = CancellationTokenSource.CreateLinkedTokenSource(interrupted);
            stop.CancelAfter(TimeSpan.FromMinutes(line.GetValue(Timeout)));
            using TemporaryDirectory files = new("replication-scale");
            string node = options.Contains(Node) ? line.GetRequiredValue(Node) : KvNodeProgram.Assembly;
            await act(line, new ScaleRun(files.Path, node, (long)line.GetValue(Limit) << 20, stop.Token));
        });
        return command;
    }
}
