using System.CommandLine;
using System.Diagnostics;
using System.Runtime.InteropServices;
using Replication.Load.Systems;
using Replication.Tooling;

namespace Replication.Load.Page;

/// <summary>The command <c>page</c>: measures, and rewrites the performance page's tables and charts.</summary>
internal static class PageCommand
{
    /// <summary>The last release, whose commit <c>run.sh</c> builds.</summary>
    public const string Baseline = "0.5";

    private const string PagePath = PageBlocks.Path;
    private const string TrialFolder = "artifacts/performance";

    public static Command Define()
    {
        Command command = new("page", "Measures the figures of the performance page. Exits with 1 if a part fails.")
        {
            Symbols.Required(Symbols.Text("--native", "path", "The native replication of this commit, or its folder.")),
            Symbols.Text("--baseline", "path", $"The native replication of release {Baseline}, or its folder."),
            Symbols.Text("--parts", "names", "Comma-separated, or none. Other parts keep their stored results.",
                string.Join(',', PartProcess.Parts.Keys)),
            Symbols.Flag("--trial", $"Writes to {TrialFolder}. --native may then be Replication.Cli.dll."),
            Symbols.Flag("--smoke", "A trial with tiny loads, whose figures mean nothing."),
            Symbols.Text("--only", "case", "A trial of one case: a distance such as zone, or a record size in KiB."),
            Symbols.Number("--minutes", "Time limit of the run. One part may use a quarter of it.", 1, 600, 65),
        };
        command.SetAction(line => RunAsync(line));
        return command;
    }

    private static async Task<int> RunAsync(ParseResult line)
    {
        bool isSmoke = line.GetValue<bool>("--smoke");
        string only = line.GetValue<string>("--only") ?? "";
        bool isTrial = isSmoke || only is not "" || line.GetValue<bool>("--trial");
        string tool = ServerProcess.Find(line.GetRequiredValue<string>("--native"));
        string baseline = line.GetValue<string>("--baseline") is { } path ? ServerProcess.Find(path) : "";
        string[] names = [.. line.GetRequiredValue<string>("--parts").Split(',').Except(["none"])
            .Select(name => Symbols.ToChoice("--parts", name, PartProcess.Parts.Keys))];
        bool isPortable = tool.EndsWith(".dll", StringComparison.Ordinal);
        if (!isTrial && isPortable)
        {
            throw new FormatException($"--native is '{tool}', which is not native. Add --trial to measure it.");
        }

        if (!File.Exists(PagePath))
        {
            throw new FormatException($"{PagePath} was not found. Run this command in the root of the repository.");
        }

        string root = isSmoke ? TrialFolder + "/smoke" : isTrial ? TrialFolder : ".";
        string source =
            $"commit {await Machine.CommitAsync()}{(isPortable ? ", portable builds" : "")}; {Machine.Describe()}";
        PageResults results = PageResults.Load(Path.Combine(root, "benchmarks/results/performance.json"));
        TimeSpan limit = TimeSpan.FromMinutes(line.GetValue<int>("--minutes"));
        using CancellationTokenSource stop = new(limit);
        using var interrupt = PosixSignalRegistration.Create(PosixSignal.SIGINT, OnSignal);
        using var terminate = PosixSignalRegistration.Create(PosixSignal.SIGTERM, OnSignal);
        List<string> missing = [.. names];
        foreach (string name in names.TakeWhile(_ => !stop.IsCancellationRequested))
        {
            Stopwatch clock = Stopwatch.StartNew();
            using var partStop = CancellationTokenSource.CreateLinkedTokenSource(stop.Token);
            partStop.CancelAfter(limit / 4);
            if (await PartProcess.RunAsync(name, tool, baseline, isSmoke, only, partStop.Token) is { } result)
            {
                results.Parts[name] = result with { Source = source };
                missing.Remove(name);
                Write(root, results);
            }

            Console.WriteLine(
                $"== {name} {(missing.Contains(name) ? "FAILED" : "done")} after {clock.Elapsed.TotalSeconds:N0} s");
        }

        Write(root, results);
        PageResults measured = names is [] ? results
            : new(new(names.Except(missing).ToDictionary(name => name, name => results.Parts[name])));
        Console.WriteLine($"\n{PageText.Targets(measured)}\n\nWrote {Path.Combine(root, PagePath)}.");
        if (missing.Count > 0)
        {
            Console.WriteLine($"Some parts were not measured. Repeat with --parts {string.Join(',', missing)}");
        }

        return missing.Count > 0 ? 1 : 0;

        void OnSignal(PosixSignalContext signal)
        {
            signal.Cancel = true;
            stop.Cancel();
        }
    }

    private static void Write(string root, PageResults results)
    {
        string folder = Directory.CreateDirectory(Path.Combine(root, "benchmarks/results")).FullName;
        results.Save(Path.Combine(folder, "performance.json"));
        Charts.Write(folder, results);
        string page = Path.Combine(root, PagePath);
        Directory.CreateDirectory(Path.GetDirectoryName(page)!);
        File.WriteAllText(page, PageText.Render(File.ReadAllText(PagePath), results));
    }
}
