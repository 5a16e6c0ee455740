using System.CommandLine;
using System.CommandLine.Parsing;
using System.Globalization;
using Harness.Drivers;
using Harness.Nemeses;
using Harness.Workloads;
using Replication.Tooling;

namespace Harness.Runs;

/// <summary>What <c>test</c> is asked for.</summary>
internal sealed record TestOptions
{
    private const string Description = """
        Runs a cluster under load and faults, and checks the history.
        Exit codes: 0 valid, 1 invalid, 2 unknown or a bad option, 3 the cluster could not be run, or was interrupted.
        """;

    private static readonly TestOptions Defaults = new();

    public string Driver { get; init; } = "processes";

    public int Nodes { get; init; } = 5;

    public int Witnesses { get; init; }

    public int Learners { get; init; }

    public string Workload { get; init; } = "register";

    public bool HasArbiter { get; init; }

    public string Level { get; init; } = "linearizable";

    public string Client { get; init; } = "sound";

    public IReadOnlyList<string> Nemeses { get; init; } = ["partition", "kill", "pause"];

    public int Seconds { get; init; } = 60;

    /// <summary>Gets for how long further rounds may begin if the run has shown too little.</summary>
    public int ExtraSeconds { get; init; } = 120;

    /// <summary>Gets whether the run has shown too little until a check fails.</summary>
    public bool UntilInvalid { get; init; }

    public ulong Seed { get; init; } = (ulong)Random.Shared.NextInt64(1, int.MaxValue);

    public int Clients { get; init; } = 24;

    public int Rate { get; init; } = 400;

    public int? BulkMebibytes { get; init; }

    public int? OkMinimum { get; init; }

    public string? Program { get; init; }

    public string? Output { get; init; }

    /// <summary>Gets the command that makes this run again.</summary>
    public string Command => "dotnet run -c Release --project jepsen/harness -- test "
        + (SequenceWorkload.Find(Workload) is not null
            ? $"--workload {Workload} --nemesis {NemesisText} --seed {Seed}" : LoadArguments)
        + $"{(Program is null ? "" : " --program ")}{Program}";

    private string LoadArguments => string.Create(CultureInfo.InvariantCulture,
        $"--driver {Driver} --nodes {Nodes}"
        + $"{(Witnesses == 0 ? "" : $" --witnesses {Witnesses}")}{(Learners == 0 ? "" : $" --learners {Learners}")}"
        + $" --workload {Workload}{(HasArbiter ? " --arbiter" : "")}"
        + $" --level {Level} --client {Client} --nemesis {NemesisText}"
        + $" --time {Seconds} --seed {Seed} --clients {Clients} --rate {Rate}"
        + $"{(ExtraSeconds == Defaults.ExtraSeconds ? "" : $" --extra-time {ExtraSeconds}")}"
        + $"{(UntilInvalid ? " --until-invalid" : "")}"
        + $"{(BulkMebibytes is null ? "" : " --bulk ")}{BulkMebibytes}"
        + $"{(OkMinimum is null ? "" : " --ok-minimum ")}{OkMinimum}");

    /// <summary>Gets the names of the nemeses as the command line takes them.</summary>
    public string NemesisText => Nemeses.Count == 0 ? "none" : string.Join(',', Nemeses);

    /// <summary>Gets whether a nemesis makes members need snapshots.</summary>
    public bool HasSnapshots => Nemeses.Intersect(NemesisTable.Names).Any(NemesisTable.NeedsSnapshots);

    public static Command Define() => new("test", Description)
    {
        Symbols.Choice("--driver", "Where nodes run. All but processes need root. etcd and redis run those systems, "
            + "as controls for the harness.", DriverTable.Names, Defaults.Driver),
        Symbols.Number("--nodes", "Nodes per cluster. Workloads with several clusters default to 3.", 1, 9,
            Defaults.Nodes),
        Symbols.Number("--witnesses", "The last nodes vote without data; fewer than half of the votes.", 0, 4, 0),
        Symbols.Number("--learners", "The last nodes before the witnesses have no vote.", 0, 8, 0),
        Symbols.Choice("--workload", "What clients do.",
            [.. WorkloadTable.Names, .. DeploymentTable.Workloads, .. SequenceWorkload.Names], Defaults.Workload),
        Symbols.Number("--steps", "Steps that a sequence draws, unless --nemesis lists them in order. "
            + SequenceWorkload.StepsHelp, 1, 100, 10),
        Symbols.Flag("--arbiter", "Gives the link of the geo workload an arbiter in a third region."),
        Symbols.Choice("--level", "Read level; not for counter, lease or watch. consistent-prefix must fail the check.",
            ReadLevels.Names, Defaults.Level),
        Symbols.Choice("--client", "A careless client must fail the check (counter: retries without a request id; "
            + "bank: a transfer is two writes; log: repeats appends; federation: has no residency rules). "
            + "A flooding one evicts the records that deduplicate the increments of counter.",
            ["sound", "careless", "flooding"], Defaults.Client),
        Symbols.Text("--nemesis", "names", $"Comma-separated faults, or none: {string.Join(", ", NemesisTable.Names)}. "
            + "slow and reset need the processes driver; unplug and lossy need namespaces or docker; disk-error and "
            + "slow-disk need strace; disk-full and power loss need root; clock and drift need libfaketime; snapshot "
            + "faults need three votes and a workload other than log or sizes." + DeploymentTable.NemesisHelp,
            Defaults.NemesisText),
        Symbols.Number("--time", "Seconds during which faults begin. Then each nemesis that has not acted does so "
            + "once. The load lasts until the last fault is healed.", 5, 3600, Defaults.Seconds),
        Symbols.Number("--extra-time", "Seconds for which load and faults may go on while too little has happened "
            + "for a verdict.", 0, 3600, Defaults.ExtraSeconds),
        Symbols.Flag("--until-invalid", "For controls: also uses --extra-time while the verdict is valid."),
        Symbols.OptionalNumber("--seed", "Seed of operations and faults (default: random, printed).", 0, int.MaxValue),
        Symbols.Number("--clients", "Clients, each with one operation in flight.", 1, 256, Defaults.Clients),
        Symbols.Number("--rate", "Maximum operations per second over all clients.", 1, 100_000, Defaults.Rate),
        Symbols.OptionalNumber(
            "--ok-minimum", "Successful operations needed for a verdict (default: 83 per second).", 1, int.MaxValue),
        Symbols.OptionalNumber("--bulk", "MiB of other rows that are read and rewritten throughout, on nodes with a "
            + $"cache of {BulkData.CacheMebibytes} MiB.", 1, 16 << 10),
        Symbols.Text("--program", "file", "The node's assembly (default: the one beside the harness)."),
        Symbols.Text("--output", "directory", "Receives history, logs and result (default: a temporary directory)."),
    };

    /// <summary>Reads the options of a planned run.</summary>
    /// <exception cref="FormatException">An option is unknown or out of its bounds; the text says which.</exception>
    public static TestOptions Parse(IReadOnlyList<string> arguments) => From(CommandRunner.Parse(Define(), arguments));

    /// <summary>Reads a parsed command line.</summary>
    /// <exception cref="FormatException">A nemesis is unknown, or options conflict.</exception>
    public static TestOptions From(ParseResult line)
    {
        string workload = line.GetRequiredValue<string>("--workload");
        if (SequenceWorkload.Find(workload) is { } sequence)
        {
            return OfSequence(line, sequence);
        }

        if (!IsOmitted("--steps"))
        {
            throw new FormatException(
                $"--steps needs --workload {string.Join(" or ", SequenceWorkload.Names)}, not {workload}.");
        }

        IReadOnlyList<string>? own = DeploymentTable.NemesesOf(workload);
        TestOptions options = new()
        {
            Driver = line.GetRequiredValue<string>("--driver"),
            Nodes = own is not null && IsOmitted("--nodes") ? DeploymentTable.NodesOf(workload)
                : line.GetValue<int>("--nodes"),
            Witnesses = line.GetValue<int>("--witnesses"),
            Learners = line.GetValue<int>("--learners"),
            Workload = workload,
            HasArbiter = line.GetValue<bool>("--arbiter"),
            Level = line.GetRequiredValue<string>("--level"),
            Client = line.GetRequiredValue<string>("--client"),
            Nemeses = own is not null && IsOmitted("--nemesis") ? own
                : ParseNemeses(line.GetRequiredValue<string>("--nemesis"), own ?? NemesisTable.Names),
            Seconds = line.GetValue<int>("--time"),
            ExtraSeconds = line.GetValue<int>("--extra-time"),
            UntilInvalid = line.GetValue<bool>("--until-invalid"),
            Clients = line.GetValue<int>("--clients"),
            Rate = line.GetValue<int>("--rate"),
            BulkMebibytes = line.GetValue<int?>("--bulk"),
            OkMinimum = line.GetValue<int?>("--ok-minimum"),
            Program = line.GetValue<string>("--program") is { } program ? Path.GetFullPath(program) : null,
            Output = line.GetValue<string>("--output"),
        };
        return options.Checked() with { Seed = (ulong?)line.GetValue<int?>("--seed") ?? options.Seed };

        bool IsOmitted(string name) => line.GetResult(name) is not { Tokens.Count: > 0 };
    }

    private static TestOptions OfSequence(ParseResult line, SequenceWorkload workload)
    {
        string[] given = [.. line.CommandResult.Children.OfType<OptionResult>()
            .Where(option => !option.Implicit).Select(option => option.Option.Name)];
        bool isListed = given.Contains("--nemesis");
        string[] known = ["--workload", isListed ? "--nemesis" : "--steps", "--seed", "--program", "--output"];
        ulong seed = (ulong?)line.GetValue<int?>("--seed") ?? Defaults.Seed;
        IReadOnlyList<string> steps = isListed
            ? ParseNemeses(line.GetRequiredValue<string>("--nemesis"), workload.Steps)
            : workload.Draw(seed, line.GetValue<int>("--steps"), Environment.IsPrivilegedProcess);
        string? problem = given.Except(known).FirstOrDefault() is { } other
            ? $"takes only {string.Join(", ", known[1..])}. Omit {other}"
            : workload.ProblemOf(steps, seed);
        return problem is not null
            ? throw new FormatException($"The workload {workload.Name} {problem}.")
            : new()
            {
                Workload = workload.Name,
                Nemeses = steps,
                Seed = seed,
                Program = line.GetValue<string>("--program") is { } program ? Path.GetFullPath(program) : null,
                Output = line.GetValue<string>("--output"),
            };
    }

    private TestOptions Checked() =>
        Output?.Contains(' ', StringComparison.Ordinal) == true
            ? throw new FormatException($"--output is \"{Output}\": a path without blanks is expected.")
        : HasArbiter && Workload != "geo"
            ? throw new FormatException($"--arbiter needs --workload geo, not {Workload}.")
        : Client == "flooding" && (Workload != "counter" || Driver != "processes")
            ? throw new FormatException("--client flooding needs --workload counter and --driver processes.")
        : BulkMebibytes is not null && (Workload is "log" or "sizes" or "state-machine" || Driver is "etcd" or "redis"
            || DeploymentTable.Workloads.Contains(Workload) || HasSnapshots || Nemeses.Any(NemesisTable.NeedsDisks))
            ? throw new FormatException("--bulk needs one Replication cluster, a store workload other than sizes, "
                + "and no snapshot, disk-full or power loss nemesis.")
        : !DeploymentTable.Workloads.Contains(Workload) ? CheckedForOneCluster()
        : DeploymentTable.ProblemOf(this) is { } problem
            ? throw new FormatException($"The workload {Workload} {problem}.")
        : this;

    private TestOptions CheckedForOneCluster() =>
        Nemeses.FirstOrDefault(name => !NemesisTable.CanActOn(name, Driver)) is { } unable
            ? throw new FormatException($"--nemesis {unable}: the driver {Driver} can't do that.")
        : Nemeses.FirstOrDefault(name => NemesisTable.NodesMinOf(name) > Nodes) is { } lonely
            ? throw new FormatException($"--nemesis {lonely}: it takes {NemesisTable.NodesMinOf(lonely)} nodes.")
        : Witnesses + Learners > 0 && (Driver is "etcd" or "redis" || 2 * Witnesses >= Nodes - Learners)
            ? throw new FormatException(
                $"--witnesses {Witnesses} --learners {Learners}: of {Nodes} nodes of {Driver} they can't be so many.")
        : HasSnapshots && (Workload is "log" or "sizes" || Nodes - Learners < 3)
            ? throw new FormatException(
                $"--nemesis {NemesisText}: it takes three votes, and another workload than log or sizes.")
        : Driver is "etcd" or "redis" && (Workload != "register" || Program is not null)
            ? throw new FormatException(
                $"--driver {Driver}: there is the workload register only, and no other program.")
        : Level != "linearizable" && (!WorkloadTable.HasLevels(Workload) || Driver == "redis")
            ? throw new FormatException(
                $"--level {Level}: the workload {Workload} has no reads of another level on {Driver}.")
        : Level == ReadLevels.ByLease && (Driver is "etcd" || Workload is "etcd-register")
            ? throw new FormatException($"--level {Level}: etcd has no such reads.")
        : Client != "sound" && !WorkloadTable.HasCareless(Workload)
            ? throw new FormatException($"--client {Client}: the workload {Workload} has no such clients.")
        : this;

    private static IReadOnlyList<string> ParseNemeses(string value, IReadOnlyCollection<string> names) =>
        value == "none" ? [] : [.. value.Split(',').Select(name => Symbols.ToChoice("--nemesis", name, names))];
}
