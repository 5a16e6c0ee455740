using System.CommandLine;
using Replication.Simulation;
using Replication.Simulation.Bugs;
using Replication.TestSupport;
using Replication.Tooling;
using Command = System.CommandLine.Command;

namespace Harness.Bugs;

/// <summary>The verb <c>bugs</c>: does the harness find what is planted?</summary>
internal static class BugVerb
{
    private const string Description = """
        In a clone, plants each bug of jepsen/bugs/plan.json, builds the node and runs it until a check fails.
        Exit codes: 0 all bugs were found, 1 otherwise.
        """;

    public static Command Define() => new("bugs", Description)
    {
        Symbols.Text("--table", "file", "Records the results as JSON lines, with a Markdown page beside it."),
        Symbols.Text("--only", "names", "Comma-separated bugs (default: all)."),
        Symbols.Number("--runs", "Maximum runs per bug.", 1, int.MaxValue, 3),
        Symbols.Text("--output", "directory", "Keeps the reports of the runs."),
    };

    /// <summary>Searches.</summary>
    /// <param name="line">The command line.</param>
    /// <param name="interrupted">Ends the search early.</param>
    /// <returns>The exit code.</returns>
    /// <exception cref="FormatException">A bug can't be planted.</exception>
    public static async Task<int> RunAsync(ParseResult line, CancellationToken interrupted)
    {
        string repository = SourceCopy.FindRepository(Directory.GetCurrentDirectory());
        IReadOnlyList<SoughtBug> all = SoughtBug.ReadAll(repository);
        SoughtBug[] bugs = [.. all.Where(sought => line.GetValue<string>("--only") is not { } only
            || only.Split(',').Contains(sought.Bug.Name))];
        string? table = line.GetValue<string>("--table");
        SortedDictionary<string, BugRow> rows = table is null ? new(StringComparer.Ordinal) : BugRow.ReadAll(table);
        using TemporaryDirectory temporary = new("replication-bugs");
        string directory = line.GetValue<string>("--output") is { } output
            ? Directory.CreateDirectory(output).FullName : temporary.Path;
        BugSearch search = new(
            repository, line.GetValue<int>("--runs"), directory, SourceState.Of(repository).Commit);
        int found = 0;
        await foreach (BugRow row in search.RunAsync(bugs, interrupted).ConfigureAwait(false))
        {
            found += row.IsFound ? 1 : 0;
            Console.WriteLine($"{row.Bug}: {(row.IsFound ? "found by" : "NOT FOUND;")} {row.Check} in run {row.Runs}, "
                + $"sound code {row.Sound}: {row.Reason}");
            rows[row.Bug] = row;
            if (table is not null)
            {
                BugRow.WriteAll(table, all.Select(sought => rows.GetValueOrDefault(sought.Bug.Name)).OfType<BugRow>());
                BugPage.Write(Path.ChangeExtension(table, ".md"), rows, all);
            }
        }

        Console.WriteLine($"{found} of {bugs.Length} found.");
        return found == bugs.Length ? 0 : 1;
    }
}
