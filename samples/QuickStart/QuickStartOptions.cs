using System.CommandLine;
using KvProcesses.Verification;
using Replication.Tooling;

namespace QuickStart;

/// <summary>What the command line asks for.</summary>
internal sealed record QuickStartOptions
{
    private const string Description = """
        Starts three nodes, loads them, kills the leader, then all three, and reads every acknowledged write back.
        Exit codes: 0 nothing lost; 1 something lost, wrong or unverified, or a node stopped by itself;
            2 a bad option; 3 the cluster could not be run.
        """;

    public TimeSpan Duration { get; private init; }

    public bool IsLarge { get; private init; }

    public int Records => GivenRecords ?? (IsLarge ? 5000 : 100_000);

    public int Clients => GivenClients ?? (IsLarge ? 16 : 64);

    /// <summary>Gets the options of each node. Only checkpointed values leave the cache, so both sizes scale.</summary>
    public IReadOnlyList<string> NodeOptions => CacheMebibytes is { } size
        ? ["--value-cache-bytes-max", $"{size}MiB", "--checkpoint-log-bytes", $"{Math.Min(size / 4, 64)}MiB"]
        : [];

    public ulong Seed { get; private init; }

    public bool Keep { get; private init; }

    public Sabotage Sabotage { get; private init; }

    private int? GivenRecords { get; init; }

    private int? GivenClients { get; init; }

    private int? ValueBytes { get; init; }

    private long? CacheMebibytes { get; init; }

    public static RootCommand Define() => new(Description)
    {
        Symbols.Choice("--dataset", "large has 5000 records from 100 B to 1 MiB, over twice the cache, with 16 clients "
            + "and 4 more for scans and compare-and-sets. It needs 3 GiB of disk or more.",
            ["small", "large"], "small"),
        Symbols.OptionalNumber("--cache-mib", "Cache of each node in MiB (default: automatic).", 16, 1024),
        Symbols.Number("--duration", "Seconds of load.", 6, 3600, 30),
        Symbols.OptionalNumber("--records", "Records (default: 100000).", 100, 10_000_000),
        Symbols.OptionalNumber("--value-size", "Bytes per record (default: 1000).", ValueStamp.Bytes, 1 << 20),
        Symbols.OptionalNumber("--clients", "Clients, each with one call in flight (default: 64).", 1, 4096),
        Symbols.Number("--seed", "Seed of the random numbers.", 0, long.MaxValue, 1),
        Symbols.Flag("--keep", "Keep the directory with data and logs, and print its path."),
        Symbols.Choice("--sabotage", "Change one key before the verification, which must then fail.",
            ["delete", "rollback"]),
    };

    /// <summary>Reads a parsed command line.</summary>
    /// <exception cref="FormatException">Options conflict.</exception>
    public static QuickStartOptions From(ParseResult line)
    {
        QuickStartOptions options = new()
        {
            IsLarge = line.GetValue<string>("--dataset") == "large",
            CacheMebibytes = line.GetValue<int?>("--cache-mib"),
            Duration = TimeSpan.FromSeconds(line.GetValue<int>("--duration")),
            GivenRecords = line.GetValue<int?>("--records"),
            ValueBytes = line.GetValue<int?>("--value-size"),
            GivenClients = line.GetValue<int?>("--clients"),
            Seed = (ulong)line.GetValue<long>("--seed"),
            Keep = line.GetValue<bool>("--keep"),
            Sabotage = Enum.Parse<Sabotage>(line.GetValue<string>("--sabotage") ?? "none", ignoreCase: true),
        };
        return options is { IsLarge: true, ValueBytes: not null }
            ? throw new FormatException("--value-size cannot be combined with --dataset large, which sets the sizes.")
            : options;
    }

    /// <summary>Gets the length of a key's values. In the large dataset, every 1,000 keys cover 100 B to 1 MiB in
    /// equal ratios, shuffled so that neighbors differ.</summary>
    public int ValueBytesOf(int key) => IsLarge
        ? (int)Math.Round(100 * Math.Pow((1 << 20) / 100.0, key * 623L % 1000 / 999.0))
        : ValueBytes ?? 1000;
}

/// <summary>How a key is changed behind the verifier's back.</summary>
internal enum Sabotage
{
    None,
    Delete,
    RollBack,
}
