using System.CommandLine;
using Replication.Geo;
using Replication.Parsing;

namespace Replication.Cli.Commands;

/// <summary>The options that describe the arbiter of a link or of a standby cluster.</summary>
internal static class ArbiterOptions
{
    public static readonly Option<TimeSpan?> MaxLag = CommandLine.Option<TimeSpan?>(
        "--max-lag", "DURATION", "the highest lag of an automatic failover, or 'none' (1min or 3 leases)",
        text => Quantities.DurationOrNone(text));

    private static readonly Option<IReadOnlyList<string>> Cluster =
        LinkCreateCommand.Addresses("--arbiter", "a third cluster, for automatic failover");

    private static readonly Option<string> Store =
        CommandLine.Option("--arbiter-store", "NAME", "the arbiter's store (kv)", text => text);

    private static readonly Option<TimeSpan?> Lease = CommandLine.Option<TimeSpan?>(
        "--arbiter-lease", "DURATION", "the primary's lease at the arbiter (10s)", text => Quantities.Duration(text));

    public static Option[] All => [Cluster, Store, Lease, MaxLag];

    /// <summary>Reads the arbiter; null if no option describes one.</summary>
    /// <param name="context">The command.</param>
    /// <param name="current">Supplies the values that are not given, in place of the defaults.</param>
    public static LinkArbiter? Read(ClientContext context, LinkArbiter? current = null)
    {
        ParseResult parsed = context.Arguments;
        ClusterAddress? cluster = LinkCreateCommand.ClusterOf(context, Cluster);
        (string? store, TimeSpan? lease) = (parsed.GetValue(Store), parsed.GetValue(Lease));
        TimeSpan? lag = parsed.GetValue(MaxLag) ?? current?.MaxLag;
        bool changesLag =
            parsed.GetValue(MaxLag) is not null && (current is not null || lag != Timeout.InfiniteTimeSpan);
        if (cluster is null && store is null && lease is null && !changesLag)
        {
            return null;
        }

        cluster ??= current?.Cluster
            ?? throw new ArgumentException("--arbiter-store, --arbiter-lease and --max-lag need --arbiter.");
        return new(
            cluster, store ?? current?.Store ?? "kv", lease ?? current?.LeaseDuration ?? TimeSpan.FromSeconds(10))
        {
            MaxLag = lag,
        };
    }
}
