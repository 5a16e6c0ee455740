using System.CommandLine;
using System.Globalization;
using Harness.Runs;
using Replication.Simulation;
using Replication.Simulation.Bugs;
using Replication.Tooling;
using Command = System.CommandLine.Command;

namespace Harness.Campaigns;

/// <summary>The verb <c>campaign</c>: many runs one after the other.</summary>
internal static class CampaignVerb
{
    private const string Description = """
        Executes the runs of a plan, and writes a report for each and a summary.
        Exit codes: 0 all verdicts are as expected, 1 one is the opposite, 2 one is unknown.
        """;

    public static Command Define() => new("campaign", Description)
    {
        Symbols.TextArgument("file", """
            The plan: {"common": "OPTIONS", "runs": [{"options": "OPTIONS", "expect": "invalid"}]}.
            A run without "expect" must be valid.
            """),
        Symbols.Text("--output", "directory", "Receives the reports (default: a temporary directory)."),
        Symbols.Text("--part", "K/N", "Executes only run K and every Nth after it (default: all runs)."),
        Symbols.Text("--from", "number", "Resume with this run, counted from 1. Needs --output."),
    };

    /// <summary>Runs.</summary>
    /// <param name="line">The command line.</param>
    /// <param name="interrupted">Ends the campaign early.</param>
    /// <returns>The exit code.</returns>
    /// <exception cref="FormatException">The plan or the arguments can't be read.</exception>
    public static async Task<int> RunAsync(ParseResult line, CancellationToken interrupted)
    {
        string plan = line.GetRequiredValue<string>("file");
        string? output = line.GetValue<string>("--output");
        string? first = line.GetValue<string>("--from");
        if (first is not null && output is null)
        {
            throw new FormatException("--from needs --output with the directory of the interrupted campaign.");
        }

        IReadOnlyList<PlannedRun> runs = CampaignPlan.Read(plan);
        string? part = line.GetValue<string>("--part");
        runs = part is null ? runs : CampaignPlan.Part(runs, part);
        string directory = output is not null ? Directory.CreateDirectory(output).FullName
            : Directory.CreateTempSubdirectory("replication-campaign-").FullName;
        List<CampaignRow> rows = first is not null ? CampaignSummary.ReadBefore(directory, first) : [];
        string commit = Commit();
        foreach (PlannedRun run in runs.Skip(rows.Count))
        {
            interrupted.ThrowIfCancellationRequested();
            string name = string.Create(CultureInfo.InvariantCulture, $"{rows.Count + 1:d3}-{run.Options.Workload}");
            rows.Add(await RunOneAsync(run, directory, name, commit, interrupted).ConfigureAwait(false));
            Console.WriteLine($"{rows[^1].Verdict}, {rows[^1].Expect} expected: {rows[^1].Directory}");
            if (!rows[^1].IsExpected && rows[^1].Reason.Length > 0)
            {
                Console.WriteLine(rows[^1].Reason.Split('\n')[0]);
            }

            CampaignSummary.Write(rows, plan, directory, part);
        }

        CampaignSummary.Write(rows, plan, directory, part);
        Console.WriteLine($"{CampaignSummary.Line(rows)} {Path.Combine(directory, "index.html")}");
        return rows.TrueForAll(row => row.IsExpected) ? 0
            : rows.Exists(row => !row.IsExpected && row.Verdict != "unknown") ? 1 : 2;
    }

    private static async Task<CampaignRow> RunOneAsync(
        PlannedRun run, string directory, string name, string commit, CancellationToken interrupted)
    {
        string own = Path.Combine(directory, name);
        if (Directory.Exists(own))
        {
            // What an interrupted run left: its nodes could not be made again.
            Directory.Delete(own, recursive: true);
        }

        Directory.CreateDirectory(own);
        try
        {
            TestResult result = await new TestRun(run.Options, own, Console.WriteLine)
                .RunAsync(interrupted).ConfigureAwait(false);
            result.WriteAll(own);
            if (run.Expect == "valid" && result.ExitCode == 0)
            {
                DeleteData(own);
            }

            return CampaignRow.Of(name, run, result, commit);
        }
        catch (Exception e) when (!interrupted.IsCancellationRequested)
        {
            return CampaignRow.Of(name, run, e, commit);
        }
    }

    private static string Commit()
    {
        try
        {
            return SourceState.Of(SourceCopy.FindRepository(Directory.GetCurrentDirectory())).Commit;
        }
        catch (IOException)
        {
            return "";
        }
    }

    // The data of nodes is of use only where something is to be found out.
    private static void DeleteData(string directory)
    {
        foreach (string node in Directory.EnumerateDirectories(directory, "node*"))
        {
            Directory.Delete(node, recursive: true);
        }

        foreach (string disk in Directory.EnumerateFiles(directory, "node*.ext4"))
        {
            File.Delete(disk);
        }
    }
}
