using System.CommandLine;
using System.CommandLine.Parsing;
using System.Globalization;
using Replication.Simulation.Bugs;
using Replication.Simulation.Workloads;
using Replication.Testing.Checkers;
using Replication.Testing.Simulation;
using Replication.Testing.Simulation.Faults;
using Replication.Testing.Simulation.Pages;
using Replication.Testing.Simulation.Subjects;
using Replication.Tooling;

namespace Replication.Simulation;

/// <summary>What the tool can do. Exit codes: 0 all is well, 1 something is wrong, 2 nothing was decided.</summary>
internal static class Verbs
{
    private const int Valid = 0;
    private const int Invalid = 1;
    private const int Undecided = 2;

    // One bug may fail in several ways; more than a few tell nothing new.
    private const int ShrunkMax = 3;

    /// <summary>Runs the verb that the arguments name.</summary>
    /// <returns>The exit code.</returns>
    public static int Run(string[] args, TextWriter output)
    {
        RootCommand root = new("Runs clusters in simulation. Exit codes: 0 valid, 1 invalid, 2 undecided.");
        Add(VerbSyntax.Run(), RunSeeds);
        Add(VerbSyntax.Replay(), Replay);
        Add(VerbSyntax.Shrink(), Shrink);
        Add(VerbSyntax.Determinism(), Determinism);
        Add(VerbSyntax.Seeds(), Seeds);
        Add(VerbSyntax.Check(), Check);
        Add(VerbSyntax.Find(), BugVerbs.Find);
        Add(VerbSyntax.Bugs(), BugVerbs.Hunt);
        try
        {
            return CommandRunner.Run(root, args, output);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            output.WriteLine(error.Message);
            return Undecided;
        }

        void Add(System.CommandLine.Command verb, Func<ParseResult, TextWriter, int> run)
        {
            verb.SetAction(arguments => run(arguments, output));
            root.Add(verb);
        }
    }

    private static int RunSeeds(ParseResult arguments, TextWriter output)
    {
        Profile profile = Profile.Named(arguments.GetValue<string>("--profile") ?? Profile.Default.Name);
        ulong from = arguments.GetValue<ulong>("--from");
        string? ledger = arguments.GetValue<string>("--ledger");

        // A long campaign may see other commits before it ends.
        SourceState? sources = ledger is null
            ? null : SourceState.Of(SourceCopy.FindRepository(Directory.GetCurrentDirectory()));
        Campaign campaign = new(profile, output);
        campaign.Run(
            from,
            arguments.GetValue<long>("--seeds"),
            TimeSpan.FromMinutes(arguments.GetValue<int>("--minutes")),
            arguments.GetValue<int>("--workers"));
        Summarize(campaign, output);
        if (ledger is not null && sources is not null)
        {
            Ledger.Append(ledger, profile, from, campaign, sources);
        }

        int shrinkRuns = arguments.GetValue<int>("--shrink-runs");
        foreach (SimulationResult failed in campaign.WaysToFail.Values.Take(shrinkRuns > 0 ? ShrunkMax : 0))
        {
            string plan = FailureReport.PathOf(
                arguments.GetValue<string>("--failures") ?? FailureReport.DefaultDirectory, failed.Config.Seed);
            new FailureReport(plan, FailureReport.PageOf(plan), shrinkRuns, TimeSpan.FromMinutes(2))
                .Shrink(failed, output);
        }

        return campaign.Totals.Failures.Count > 0 ? Invalid
            : campaign.Totals.Unknown.Count == campaign.Totals.Runs ? Undecided
            : Valid;
    }

    private static int Replay(ParseResult arguments, TextWriter output)
    {
        SimulationCase run = CaseOf(arguments);
        RunRecording? recording = arguments.GetValue<string>("--page") is null ? null : new RunRecording();
        SimulationResult result = SimulationRun.Execute(
            run, arguments.GetValue<bool>("--quiet") ? null : output.WriteLine, recording);
        output.WriteLine(run.Config);
        foreach (string line in run.Plan.ToLines())
        {
            output.WriteLine(line);
        }

        if (arguments.GetValue<string>("--history") is { } history)
        {
            WriteHistory(history, result);
        }

        if (recording is not null)
        {
            FailureReport.WritePage(arguments.GetValue<string>("--page")!, result, recording,
                $"{Profile.Tool} replay{CaseOptionsOf(arguments)}");
        }

        output.WriteLine(string.Create(CultureInfo.InvariantCulture,
            $"hash {result.Hash:x16}, {result.Events} events, {result.Nanoseconds / 1e9:0.000} s, "
            + $"{result.Elections} elections, {result.Operations.Count} operations"));
        output.WriteLine(result.Verdict);
        return ExitCode(result.Verdict);
    }

    // The options that reproduce a run, without those that only choose its output.
    private static string CaseOptionsOf(ParseResult arguments) => string.Concat(
        arguments.CommandResult.Children.OfType<OptionResult>()
            .Where(given => !given.Implicit && given.Option.Name is not ("--page" or "--quiet" or "--history"))
            .Select(given => $" {given.Option.Name} {given.Tokens[^1].Value}")
            .Order(StringComparer.Ordinal));

    private static int Shrink(ParseResult arguments, TextWriter output)
    {
        SimulationCase run = CaseOf(arguments);
        SimulationResult failed = SimulationRun.Execute(run);
        if (failed.Violation is null)
        {
            output.WriteLine(failed.Verdict);
            output.WriteLine("The run does not fail: there is nothing to shrink.");
            return Undecided;
        }

        string plan = arguments.GetValue<string>("--out")
            ?? FailureReport.PathOf(FailureReport.DefaultDirectory, run.Config.Seed);
        FailureReport report = new(
            plan,
            arguments.GetValue<string>("--page") ?? FailureReport.PageOf(plan),
            arguments.GetValue<int>("--runs"),
            TimeSpan.FromSeconds(arguments.GetValue<int?>("--seconds") ?? 60L * arguments.GetValue<int>("--minutes")));
        report.Shrink(failed, output, arguments.GetValue<bool>("--quiet") ? null : output.WriteLine);
        return Invalid;
    }

    private static SimulationCase CaseOf(ParseResult arguments)
    {
        Profile profile = Profile.Named(arguments.GetValue<string>("--profile"));
        SimulationConfig drawn = profile.Draw(arguments.GetValue<ulong>("--seed"));
        SimulationCase run = arguments.GetValue<string>("--plan") is { } file
            ? SimulationCase.Parse(File.ReadLines(file), drawn)
            : new SimulationCase(drawn, FaultPlanner.Draw(drawn));
        int nodes = arguments.GetValue<int?>("--nodes") ?? run.Config.Nodes;
        SimulationConfig config = run.Config with
        {
            Nodes = nodes,
            Clients = arguments.GetValue<int?>("--clients") ?? run.Config.Clients,
            OperationsMax = arguments.GetValue<long?>("--operations") ?? run.Config.OperationsMax,
        };
        if (config.Nodes is < 1 or > VerbSyntax.NodesMax || config.Clients < 1 || config.Groups < 1)
        {
            throw new FormatException(
                $"A run has 1 to {VerbSyntax.NodesMax} nodes, and a client and a group at least.");
        }

        FaultPlan plan = nodes < run.Config.Nodes
            ? NodeMapping.Keep(run.Plan, [.. Enumerable.Range(1, nodes)]) : run.Plan;
        return new SimulationCase(config, plan, run.Calls) { RequiredProbes = run.RequiredProbes };
    }

    private static int Determinism(ParseResult arguments, TextWriter output)
    {
        DoubleRuns runs = new(Profile.Named(arguments.GetValue<string>("--profile") ?? Profile.Default.Name), output);
        long seeds = arguments.GetValue<long>("--seeds");
        bool isOnce = arguments.GetValue<bool>("--once");
        if (isOnce && arguments.GetResult("--write") is null && arguments.GetResult("--compare") is null)
        {
            throw new FormatException("What runs once is compared with nothing: --once needs --write or --compare.");
        }

        int differences = runs.Run(
            arguments.GetValue<ulong>("--from"), seeds, arguments.GetValue<int>("--workers"),
            isOnce);
        output.WriteLine($"{seeds} seeds ran {(isOnce ? "once" : $"twice, {differences} differ")}; the hash over all "
            + $"is {runs.Joined:x16}");
        if (arguments.GetValue<string>("--write") is { } written)
        {
            runs.Write(written);
        }

        if (arguments.GetValue<string>("--compare") is { } other)
        {
            int foreign = runs.Compare(other);
            output.WriteLine($"{foreign} of {seeds} seeds ran another way than in {other}");
            differences += foreign;
        }

        return differences > 0 ? Invalid : Valid;
    }

    private static int Seeds(ParseResult arguments, TextWriter output)
    {
        string file = arguments.GetRequiredValue<string>("file");
        int failures = 0;
        int runs = 0;
        foreach ((Profile profile, ulong seed) in FailedSeeds.Read(file))
        {
            runs++;
            SimulationResult result = profile.Run(seed);
            output.WriteLine($"{profile.Name} {seed}: {result.Verdict.Validity}");
            failures += result.Verdict.Validity == Validity.Invalid ? 1 : 0;
        }

        output.WriteLine($"{failures} of {runs} seeds failed.");
        return failures > 0 ? Invalid : runs == 0 ? Undecided : Valid;
    }

    private static int Check(ParseResult arguments, TextWriter output)
    {
        string file = arguments.GetRequiredValue<string>("file");
        return new HistoryChecks().CheckFile(
            file,
            arguments.GetRequiredValue<string>("--model"),
            arguments.GetValue<string>("--initial"),
            arguments.GetValue<string>("--consistency"),
            output);
    }

    private static void WriteHistory(string path, SimulationResult result)
    {
        using FileStream stream = File.Create(path);
        using Testing.Checkers.HistoryWriter writer = new(stream);
        foreach (Testing.Checkers.HistoryEvent line in result.Config.Subject != SubjectKind.Store
            ? StateMachineHistory.EventsOf(result.Operations) : HistoryForms.Events(result.Operations, _ => true))
        {
            writer.Write(line);
        }
    }

    private static void Summarize(Campaign campaign, TextWriter output)
    {
        CampaignTotals totals = campaign.Totals;
        double perCore = totals.SimulatedSeconds / campaign.ProcessorTime.TotalSeconds;
        output.WriteLine(string.Create(CultureInfo.InvariantCulture,
            $"{totals.Runs} runs ({totals.FullRuns} full), {totals.Failures.Count} failed, "
            + $"{totals.Unknown.Count} unknown, "
            + $"{totals.SimulatedSeconds / 3600:0.0} cluster-hours in {campaign.Elapsed.TotalSeconds:0.0} s and "
            + $"{campaign.ProcessorTime.TotalSeconds:0.0} s of processor time ({perCore:0} times real time per core), "
            + $"{totals.Events} events, {totals.Succeeded} of {totals.Operations} operations succeeded, median "
            + $"{totals.MedianElections} elections and {totals.MedianRestarts} restarts"));
        output.WriteLine("faults: " + string.Join(", ",
            totals.Effects.Select(effect => $"{effect.Kind} {effect.Count}")));
        output.WriteLine("probes: " + string.Join(", ",
            Enum.GetValues<Testing.Simulation.Probes.Probe>().Select(probe => $"{probe} {totals.Probes[probe]}")));
        output.WriteLine("not reached: " + string.Join(", ", totals.ProbesNotReached));
    }

    private static int ExitCode(Verdict verdict) => verdict.Validity switch
    {
        Validity.Valid => Valid,
        Validity.Invalid => Invalid,
        _ => Undecided,
    };
}
