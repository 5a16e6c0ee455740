using System.CommandLine;
using Replication.Load.Delays;
using Replication.Load.Measuring;
using Replication.Tooling;

namespace Replication.Load;

/// <summary>What the command line asks for.</summary>
internal sealed record LoadOptions
{
    /// <summary>What the name of a system begins with that is a build in another directory.</summary>
    public const string OtherBuild = "replication@";

    private const string Description = """
        Measures durable puts, gets and failover of three nodes, beside etcd (from the PATH).
        The systems run side by side and are loaded in turn, each number of clients on each system right after the
        other, so that a machine whose speed drifts favours none. Nothing else should run on the machine.
        Exit codes: 0 measured; 2 a bad option; 3 a system could not be run.
        """;

    public required IReadOnlyList<string> Systems { get; init; }

    public required IReadOnlyList<StoreCall> Operations { get; init; }

    public int Passes { get; private init; }

    public required IReadOnlyList<ClientShape> Clients { get; init; }

    public TimeSpan Duration { get; private init; }

    public TimeSpan WarmUp => Duration / 4;

    public TimeSpan SystemWarmUp { get; private init; }

    public required IReadOnlyList<int> ValueBytes { get; init; }

    public int PutKeys { get; private init; }

    public int StoredKeys { get; private init; }

    public int Groups { get; private init; }

    public int LeaseMilliseconds { get; private init; }

    public int Connections { get; private init; }

    public int Failovers { get; private init; }

    public int FailoverClients { get; private init; }

    public int Watchers { get; private init; }

    public string? Output { get; private init; }

    public InjectedDelays Delays { get; init; }

    public ulong Seed { get; } = 1;

    public static RootCommand Define() => new(Description)
    {
        SystemsOption(),
        Symbols.Number("--passes", "Passes, in alternating order. Medians are reported.", 1, 1000, 10),
        Symbols.Text("--operations", "names", "Comma-separated. put; get: linearizable, from the leader; "
            + "follower-get: linearizable, from a follower; local-get: a follower's "
            + "local state; session-get and bounded-get: those levels on a follower; txn: a condition, a get and two "
            + "puts; scan: 100 keys; watch: a put and its delivery to all watchers; "
            + "idle-watch: a put while 10,000 watchers wait on other keys.", "put,get"),
        Symbols.Number("--watchers", "Watchers of the operation watch, 100 per stream.", 1, 10_000, 1000),
        Symbols.Text("--clients", "shapes", "Comma-separated. 256: clients with one call in flight each; 4x64: four "
            + "connections with 64 calls in flight each; 4x1x64: one batch of 64 puts in flight on each; 2000/s: calls "
            + "that arrive at random, timed from their arrival.", "1,16,256,4x64"),
        Symbols.Number("--seconds", "Length of a measurement, after a warm-up a quarter as long.", 1, 600, 3),
        Symbols.Number("--warm-up", "Seconds of load on each system before the first pass.", 0, 600, 30),
        Symbols.Text("--value-size", "bytes", "Comma-separated value sizes. From 8 to 1000000.", "256"),
        Symbols.Number("--put-keys", "Keys that puts draw from, shared among the groups.", 1, 100_000_000, 100_000),
        Symbols.Number("--stored-keys", "Keys written first for gets: at most 128 MiB per value size, shared among the "
            + "groups. With 0, gets ask for the keys of puts, which may be absent.", 0, 1_000_000, 100_000),
        Symbols.Number("--groups", "Replication stores that share the clients, each with its leader.", 1, 1000, 1),
        Symbols.Number("--lease-duration", "Replication's leader lease in milliseconds; 0 for none.", 0, 1000, 0),
        Symbols.Number("--connections", "Connections shared by single calls.", 1, 64, 2),
        Symbols.Number("--failovers", "Kills of each system's leader after the passes.", 0, 100, 10),
        Symbols.Number("--failover-clients", "Clients that put during each kill.", 0, 4096, 256),
        InjectedDelays.Option("--peer-delay", "a round trip between nodes"),
        InjectedDelays.Option("--client-delay", "a round trip between a client and a node"),
        InjectedDelays.Option("--flush-delay", "each fsync and fdatasync of a node"),
        InjectedDelays.Option("--read-delay", "each pread of a node"),
        Symbols.Text("--output", "directory", "Receives the results as JSON and Markdown (default: only printed)."),
    };

    public static Option<string> SystemsOption() => Symbols.Text(
        "--systems", "names", "Comma-separated: etcd, replication, or replication@PATH with a native executable, an "
            + "assembly, or a folder that has the native replication or Replication.Cli.dll.", "replication,etcd");

    /// <summary>Reads the command line; throws FormatException with the offending text.</summary>
    public static LoadOptions Parse(IReadOnlyList<string> arguments) => From(CommandRunner.Parse(Define(), arguments));

    public static LoadOptions From(ParseResult line) => new LoadOptions
    {
        Systems = SystemsOf(line.GetRequiredValue<string>("--systems")),
        Operations = ListOf(line, "--operations", OperationOf),
        Clients = ListOf(line, "--clients", ShapeOf),
        ValueBytes = ListOf(line, "--value-size", size => Symbols.ToNumber("--value-size", size, 8, 1_000_000)),
        Duration = TimeSpan.FromSeconds(line.GetValue<int>("--seconds")),
        SystemWarmUp = TimeSpan.FromSeconds(line.GetValue<int>("--warm-up")),
        Passes = line.GetValue<int>("--passes"),
        PutKeys = line.GetValue<int>("--put-keys"),
        StoredKeys = line.GetValue<int>("--stored-keys"),
        Groups = line.GetValue<int>("--groups"),
        LeaseMilliseconds = line.GetValue<int>("--lease-duration"),
        Connections = line.GetValue<int>("--connections"),
        Failovers = line.GetValue<int>("--failovers"),
        FailoverClients = line.GetValue<int>("--failover-clients"),
        Watchers = line.GetValue<int>("--watchers"),
        Delays = InjectedDelays.From(line),
        Output = line.GetValue<string>("--output"),
    }.Checked();

    private LoadOptions Checked() =>
        Groups > 1 && Operations.Any(call => call is StoreCall.Scan or StoreCall.Watch or StoreCall.SessionGet)
            ? throw new FormatException($"--groups is {Groups}: scan, watch and session-get need a single group.")
        : StoredKeys < LoadKeys.ScanKeys && Operations.Contains(StoreCall.Scan)
            ? throw new FormatException($"--stored-keys is {StoredKeys}: scan needs at least {LoadKeys.ScanKeys}.")
        : this;

    private static T[] ListOf<T>(ParseResult line, string name, Func<string, T> parse) =>
        [.. line.GetRequiredValue<string>(name).Split(',').Select(parse)];

    public static string[] SystemsOf(string text)
    {
        string[] names = text.Split(',');
        return names.Length > 0
            && names.All(n => n is "replication" or "etcd" || n.StartsWith(OtherBuild, StringComparison.Ordinal))
            ? names
            : throw new FormatException($"--systems is \"{text}\": use etcd, replication or replication@PATH.");
    }

    private static StoreCall OperationOf(string text) => text switch
    {
        "put" => StoreCall.Put,
        "get" => StoreCall.Get,
        "follower-get" => StoreCall.FollowerGet,
        "local-get" => StoreCall.LocalGet,
        "session-get" => StoreCall.SessionGet,
        "bounded-get" => StoreCall.BoundedGet,
        "txn" => StoreCall.Txn,
        "scan" => StoreCall.Scan,
        "watch" => StoreCall.Watch,
        "idle-watch" => StoreCall.IdleWatch,
        _ => throw new FormatException(
            $"--operations has \"{text}\": put, get, follower-get, local-get, session-get, bounded-get, txn, scan, "
            + "watch and idle-watch are known."),
    };

    private static ClientShape ShapeOf(string text) => ClientShape.TryParse(text, out ClientShape shape)
        ? shape
        : throw new FormatException($"--clients has \"{text}\": 1 to 4096 clients are expected, as 256 or 4x64, "
            + "batches as 4x1x64, or a rate as 2000/s.");
}
