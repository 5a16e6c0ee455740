using System.CommandLine;
using Replication.Tooling;
using Verb = System.CommandLine.Command;

namespace Replication.Simulation;

/// <summary>The options and defaults of each verb.</summary>
internal static class VerbSyntax
{
    /// <summary>The largest simulated cluster.</summary>
    public const int NodesMax = 9;

    public static Verb Run() => new("run", "Runs a range of seeds, and shrinks failures.")
    {
        Symbols.Number("--seeds", "Seeds to run.", 1, long.MaxValue, 100),
        Count("--minutes", "Time limit.", 24 * 60),
        From(),
        ProfileOption("default, a mix of most others"),
        Workers(),
        Symbols.Text("--ledger", "file", "Append the totals to this file."),
        Symbols.Text("--failures", "directory", "Receives the plans and pages of failures."),
        Count("--shrink-runs", "Maximum runs to shrink a failure; 0 for none.", 500, min: 0),
    };

    public static Verb Replay() => WithCase(new("replay", "Runs one seed or plan, and prints its trace.")
    {
        Symbols.Text("--history", "file", "Receives the history."),
    });

    public static Verb Shrink() => WithCase(new("shrink", "Minimizes a failing seed or plan.")
    {
        Symbols.Text("--out", "file", "Receives the smallest plan."),
        Count("--runs", "Maximum runs.", 6_000),
        Count("--minutes", "Time limit.", 10),
        Symbols.OptionalNumber("--seconds", "Time limit; overrides --minutes.", 1, int.MaxValue),
    });

    public static Verb Determinism() => new("determinism", "Runs each seed twice, and compares the hashes.")
    {
        Symbols.Number<long>("--seeds", "Seeds to run.", 1, int.MaxValue, 100),
        From(),
        ProfileOption("default, a mix of most others"),
        Workers(),
        Symbols.Flag("--once", "Run each seed once. Needs --write or --compare."),
        Symbols.Text("--write", "file", "Receives the hashes."),
        Symbols.Text("--compare", "file", "Hashes from another machine or build."),
    };

    public static Verb Seeds() => new("seeds", "Runs the seeds listed in a file.")
    {
        Symbols.TextArgument("file", "Lines of the form 'profile seed'."),
    };

    public static Verb Check() => new("check", "Checks a history.")
    {
        Symbols.TextArgument("file", "The history."),
        Symbols.Required(Symbols.Text("--model", "name", "The data model.")),
        Symbols.Text("--initial", "value", "The initial value."),
        Symbols.Text("--consistency", "name", "The consistency model."),
    };

    public static Verb Find() => new("find", "Searches for the first seed that fails.")
    {
        From(),
        Symbols.Number("--seeds", "Maximum seeds.", 1, long.MaxValue, long.MaxValue),
        Count("--seconds", "Time limit.", 60),
        ProfileOption("swarm"),
        Workers(),
    };

    public static Verb Bugs() => new("bugs", "Plants bugs, and searches for each.")
    {
        Symbols.Text("--only", "names", "Comma-separated bugs (default: all)."),
        From(),
        Count("--seconds", "Time limit per bug.", 300),
        ProfileOption("the one that the bug names, or mixed"),
        Workers(),
        Count("--shrink-runs", "Maximum runs to shrink a failure; 0 for none.", 6_000, min: 0),
        Count("--shrink-seconds", "Time limit to shrink a failure.", 60),
        Symbols.Text("--table", "file", "Records the results as JSON lines."),
        Symbols.Flag("--missing", "Skip the bugs that the table has results for."),
        Symbols.Flag("--list", "List the bugs without searching."),
    };

    private static Verb WithCase(Verb verb)
    {
        verb.Add(Symbols.Number<ulong>("--seed", "The seed.", 0, ulong.MaxValue, 1));
        verb.Add(ProfileOption("swarm"));
        verb.Add(Symbols.Text("--plan", "file", "A plan to run instead of the seed's."));
        verb.Add(Symbols.OptionalNumber("--nodes", "Overrides the number of nodes.", 1, NodesMax));
        verb.Add(Symbols.OptionalNumber("--clients", "Overrides the number of clients.", 1, int.MaxValue));
        verb.Add(Symbols.OptionalNumber("--operations", "Overrides the limit on operations.", 0, long.MaxValue));
        verb.Add(Symbols.Text("--page", "file", "Receives an HTML page of the run."));
        verb.Add(Symbols.Flag("--quiet", "Print only the result."));
        return verb;
    }

    private static Option<int> Count(string name, string description, int fallback, int min = 1) =>
        Symbols.Number(name, description, min, int.MaxValue, fallback);

    private static Option<ulong> From() => Symbols.Number<ulong>("--from", "The first seed.", 0, ulong.MaxValue, 1);

    private static Option<int> Workers() => Count("--workers", "Parallel runs.", Environment.ProcessorCount);

    private static Option<string> ProfileOption(string fallback) =>
        Symbols.Text("--profile", "name", $"{Profile.Names} (default: {fallback}).");
}
