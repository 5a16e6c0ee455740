using System.Globalization;
using Replication.Load.Measuring;

namespace Replication.Load;

/// <summary>What the command line asks for.</summary>
internal sealed record LoadOptions
{
    /// <summary>What the name of a system begins with that is a build in another directory.</summary>
    public const string OtherBuild = "replication@";

    public const string Usage = """
        Replication.Load [options]: durable puts, gets and failover of three nodes, beside three of etcd and of Redis
        (from the PATH) and the bound of the machine in the same run.

          --systems NAMES      replication, etcd, redis, bound, with commas between (default: all);
                               replication@DIRECTORY is another build of KvNode
          --passes NUMBER      passes, from 1 to 1000; each pass turns the order round; medians are reported
                               (default: 10)
          --operations NAMES   put; get: linearizable, from the leader (of Redis: from the master, which
                               promises less); follower-get: linearizable, from a follower;
                               local-get: what a follower has (default: put,get)
          --clients SHAPES     with commas between (default: 1,16,256,4x64); 256: so many clients, each makes one call
                               after the other, alone; 4x64: four connections with 64 calls in flight on each;
                               4x1x64: one call in flight on each, a batch of 64 puts; 2000/s: so many calls a second
                               begin at random moments, alone; their time counts from then on
          --seconds NUMBER     length of a measurement, from 1 to 600, after a warm-up of a quarter (default: 3)
          --warm-up SECONDS    load of each system before the first pass, from 0 to 600,
                               so that just-in-time compilers are done (default: 30)
          --value-size BYTES   from 8 to 1000000, with commas between (default: 256)
          --put-keys NUMBER    keys that puts draw from, from 1 to 100000000, shared among the groups; with many,
                               the stores grow all the time (default: 100000)
          --stored-keys NUMBER keys that are written first, for gets to find, from 0 to 1000000: for each value
                               size, 128 MiB at most, shared among the groups; 0: gets ask for the keys of
                               puts, which are absent without such a load (default: 100000)
          --groups NUMBER      stores of Replication that share the clients, from 1 to 1000; each has its leader
                               (default: 1)
          --lease-duration MILLISECONDS
                               leases of Replication's leaders, from 0 to 1000 (default: 0, none)
          --thrifty-delay MILLISECONDS
                               how long Replication's leaders may hold entries back from the follower that
                               commits do without, from 0 to 50 (default: 0, not at all)
          --flush-time MICROSECONDS
                               every flush of every node takes so long at least, from 0 to 100000; needs Linux
                               and a C compiler (default: 0)
          --connections N      connections that calls made alone share, for both systems; the bound has one for
                               each client (default: 2)
          --failovers NUMBER   kills of each system's leader after the passes, from 0 to 100 (default: 10)
          --failover-clients N clients that make puts through each kill, from 0 to 4096 (default: 256)
          --output DIRECTORY   where the results go as JSON and Markdown (default: nowhere, printed only)

        The systems run side by side and are loaded in turn, each number of clients on each system right after the
        other, so that a machine whose speed drifts favours none. Nothing else should run on the machine.
        Exit codes: 0 measured; 2 a bad option; 3 a system could not be run.
        """;

    public IReadOnlyList<string> Systems { get; private init; } = ["replication", "etcd", "redis", "bound"];

    public IReadOnlyList<StoreCall> Operations { get; private init; } = [StoreCall.Put, StoreCall.Get];

    public int Passes { get; private init; } = 10;

    public IReadOnlyList<ClientShape> Clients { get; private init; } =
        [new(1, 0), new(16, 0), new(256, 0), new(256, 4)];

    public TimeSpan Duration { get; private init; } = TimeSpan.FromSeconds(3);

    public TimeSpan WarmUp => Duration / 4;

    public TimeSpan SystemWarmUp { get; private init; } = TimeSpan.FromSeconds(30);

    public IReadOnlyList<int> ValueBytes { get; private init; } = [256];

    public int PutKeys { get; private init; } = 100_000;

    public int StoredKeys { get; private init; } = 100_000;

    public int Groups { get; private init; } = 1;

    public int LeaseMilliseconds { get; private init; }

    public int ThriftyMilliseconds { get; private init; }

    public int FlushTimeMicroseconds { get; private init; }

    public int Connections { get; private init; } = 2;

    public int Failovers { get; private init; } = 10;

    public int FailoverClients { get; private init; } = 256;

    public string? Output { get; private init; }

    public ulong Seed { get; } = 1;

    /// <summary>Reads the command line; throws FormatException with the offending text.</summary>
    public static LoadOptions Parse(IReadOnlyList<string> arguments)
    {
        LoadOptions options = new();
        for (int i = 0; i < arguments.Count; i += 2)
        {
            string option = arguments[i];
            string value = i + 1 < arguments.Count ? arguments[i + 1]
                : throw new FormatException($"{option} is unknown or needs a value.");
            options = option switch
            {
                "--systems" => options with { Systems = SystemsOf(value) },
                "--passes" => options with { Passes = Number(option, value, 1, 1000) },
                "--operations" => options with { Operations = [.. value.Split(',').Select(OperationOf)] },
                "--clients" => options with { Clients = [.. value.Split(',').Select(ShapeOf)] },
                "--seconds" => options with { Duration = TimeSpan.FromSeconds(Number(option, value, 1, 600)) },
                "--warm-up" => options with { SystemWarmUp = TimeSpan.FromSeconds(Number(option, value, 0, 600)) },
                "--value-size" => options with
                {
                    ValueBytes = [.. value.Split(',').Select(size => Number(option, size, 8, 1_000_000))],
                },
                "--put-keys" => options with { PutKeys = Number(option, value, 1, 100_000_000) },
                "--stored-keys" => options with { StoredKeys = Number(option, value, 0, 1_000_000) },
                "--groups" => options with { Groups = Number(option, value, 1, 1000) },
                "--thrifty-delay" => options with { ThriftyMilliseconds = Number(option, value, 0, 50) },
                "--lease-duration" => options with { LeaseMilliseconds = Number(option, value, 0, 1000) },
                "--flush-time" => options with { FlushTimeMicroseconds = Number(option, value, 0, 100_000) },
                "--connections" => options with { Connections = Number(option, value, 1, 64) },
                "--failovers" => options with { Failovers = Number(option, value, 0, 100) },
                "--failover-clients" => options with { FailoverClients = Number(option, value, 0, 4096) },
                "--output" => options with { Output = value },
                _ => throw new FormatException($"{option} is not an option."),
            };
        }

        return options;
    }

    private static string[] SystemsOf(string text)
    {
        string[] names = text.Split(',');
        return names.Length > 0
            && names.All(n =>
                n is "replication" or "etcd" or "redis" or "bound"
                    || n.StartsWith(OtherBuild, StringComparison.Ordinal))
            ? names
            : throw new FormatException($"--systems is \"{text}\": replication, etcd, redis and bound are known.");
    }

    private static StoreCall OperationOf(string text) => text switch
    {
        "put" => StoreCall.Put,
        "get" => StoreCall.Get,
        "follower-get" => StoreCall.FollowerGet,
        "local-get" => StoreCall.LocalGet,
        _ => throw new FormatException(
            $"--operations has \"{text}\": put, get, follower-get and local-get are known."),
    };

    private static ClientShape ShapeOf(string text) => ClientShape.TryParse(text, out ClientShape shape)
        ? shape
        : throw new FormatException($"--clients has \"{text}\": 1 to 4096 clients are expected, as 256 or 4x64, "
            + "batches as 4x1x64, or a rate as 2000/s.");

    private static int Number(string option, string text, int minimum, int maximum) =>
        int.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out int value) && value >= minimum
            && value <= maximum
            ? value
            : throw new FormatException(
                $"{option} is \"{text}\": a whole number from {minimum} to {maximum} is expected.");
}
