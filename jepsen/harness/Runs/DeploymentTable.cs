using Harness.Federation;
using Harness.Federation.PostgreSql;
using Harness.Geo;
using Harness.Moves;
using Harness.Streams;

namespace Harness.Runs;

/// <summary>The workloads that set up their own clusters. Each has its own nemeses.</summary>
internal static class DeploymentTable
{
    // A geo read lists all keys in one page, and a cluster keeps at most 64 divergence reports.
    private const int MaxOperations = 30_000;
    private const int MaxSeconds = 300;

    // Each cluster needs a client of each kind.
    private const int MinClients = 6;

    private static readonly SortedDictionary<string, Entry> Entries = new(StringComparer.Ordinal)
    {
        ["federation"] = new(
            (options, directory) => new FederationDeployment(options, directory),
            [
                "partition", "region-cut", "one-way-cut", "slow-source", "leader-kill", "pause",
                .. DatabaseNemesis.Names,
            ]),
        ["geo"] = new(
            (options, directory) => new GeoDeployment(options, directory),
            ["region-cut", "one-way-cut", "leader-kill", "compaction", "failover", "switchover"]),
        ["moves"] = new(
            (options, directory) => new MoveDeployment(options, directory), ["partition", "kill", "pause", "nodes"],
            MoveDeployment.MinNodes),
        ["streams"] = new(
            (options, directory) => new StreamDeployment(options, directory),
            ["partition", "kill", "pause", "region-cut", "failover", "switchover"]),
    };

    public static IReadOnlyCollection<string> Workloads => Entries.Keys;

    public static string NemesisHelp => string.Concat(Entries.Select(entry =>
        $" The workload {entry.Key} has its own, and uses all by default: {string.Join(", ", entry.Value.Nemeses)}."));

    /// <summary>Gets a workload's own nemeses; null if it has none.</summary>
    public static IReadOnlyList<string>? NemesesOf(string workload) => Entries.GetValueOrDefault(workload)?.Nemeses;

    /// <summary>Gets the default size of a cluster for one of <see cref="Workloads"/>.</summary>
    public static int NodesOf(string workload) => Entries[workload].Nodes;

    /// <summary>Gets the extra time of a run, within the limits of its workload.</summary>
    public static int ExtraSecondsOf(TestOptions options) => Math.Min(options.ExtraSeconds, options.Workload switch
    {
        "geo" => Math.Min(MaxSeconds, MaxOperations / options.Rate) - options.Seconds,
        "streams" => MaxSeconds - options.Seconds,
        _ => int.MaxValue,
    });

    public static IDeployment Make(TestOptions options, string directory) =>
        Entries.GetValueOrDefault(options.Workload)?.Make(options, directory) ?? new SingleCluster(options, directory);

    /// <summary>Says why one of <see cref="Workloads"/> cannot run with these options; null if it can.</summary>
    public static string? ProblemOf(TestOptions options) => options switch
    {
        { Driver: not "processes" } => $"needs --driver processes, not {options.Driver}",
        { Witnesses: > 0 } or { Learners: > 0 } => "takes no --witnesses or --learners",
        { Level: not "linearizable" } => "chooses its own read levels. Omit --level",
        { Workload: "geo" or "moves" or "streams", Client: not "sound" } => $"has no {options.Client} clients",
        { Clients: < MinClients } => $"needs at least {MinClients} clients, not {options.Clients}",
        { Workload: "moves", Nodes: < MoveDeployment.MinNodes } =>
            $"needs at least {MoveDeployment.MinNodes} nodes, not {options.Nodes}",
        { Nodes: < 3 } when options.Nemeses.FirstOrDefault(n => n is "leader-kill" or "partition") is { } name =>
            $"needs 3 nodes for {name}, not {options.Nodes}",
        _ when options.Seconds > MaxSeconds || options.Seconds * options.Rate > MaxOperations =>
            $"allows at most {MaxSeconds} s and {MaxOperations} operations. Lower --time {options.Seconds} or "
            + $"--rate {options.Rate}",
        _ => null,
    };

    private sealed record Entry(Func<TestOptions, string, IDeployment> Make, string[] Nemeses, int Nodes = 3);
}
