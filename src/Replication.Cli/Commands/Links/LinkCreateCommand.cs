using System.CommandLine;
using System.Text;
using System.Text.Json.Nodes;
using Replication.Cli.Output;
using Replication.Geo;
using Replication.Parsing;

namespace Replication.Cli.Commands;

/// <summary>Creates a link, on the cluster that is to be the standby.</summary>
internal static class LinkCreateCommand
{
    public static readonly Option<IReadOnlyList<string>> Source =
        Addresses("--source", "where this cluster reaches the primary");

    public static readonly Option<Guid> SourceCluster = CommandLine.Option(
        "--source-cluster", "UUID", "the primary's cluster id (default: the one found)", SettingText.ClusterId);

    public static readonly Option<TimeSpan?> MaxLag = CommandLine.Option<TimeSpan?>(
        "--max-lag", "DURATION", "the highest lag at which the standby promotes itself, or 'none'",
        text => text == "none" ? Timeout.InfiniteTimeSpan : Quantities.Duration(text));

    private static readonly Option<IReadOnlyList<string>> Target =
        Addresses("--target", "where the primary reaches this cluster (default: its members' addresses)");

    private static readonly Option<string> Prefix = CommandLine.Option(
        "--prefix", "TEXT", "copy only the keys that start with this",
        text => text.Length > 0 ? text : throw new FormatException("omit it to copy all keys"));

    private static readonly Option<IReadOnlyList<string>> Arbiter =
        Addresses("--arbiter", "a third cluster, for automatic failover");

    private static readonly Option<string> ArbiterStore =
        CommandLine.Option("--arbiter-store", "NAME", "the arbiter's store (kv)", text => text);

    private static readonly Option<TimeSpan?> ArbiterLease = CommandLine.Option<TimeSpan?>(
        "--arbiter-lease", "DURATION", "the primary's lease at the arbiter (10s)", text => Quantities.Duration(text));

    private static readonly Option<bool> Discard =
        CommandLine.Flag("--yes", "link a group that has data; what the primary lacks moves into a report");

    public static Command Create() => LinkCommands.Define(
        new("create", "Make this cluster's empty store or log a standby of another cluster, or merge with it.")
        {
            LinkCommands.Name, Source, SourceCluster, Target, Prefix, Arbiter, ArbiterStore, ArbiterLease, MaxLag,
            MergeCommands.Merge, MergeCommands.MaxAbsence, Discard,
        },
        CreateAsync, CreatePartitionedAsync);

    // Any partition refuses an active-active link, and says why.
    private static Task CreatePartitionedAsync(ClientContext context, PartitionedLinks links) =>
        DefinitionOf(context) is var link && MergeCommands.LinkOf(context.Arguments, link) is { } merging
            ? links.Partitions[0].CreateActiveActiveAsync(merging)
            : PartitionedLinkCommands.ReportAsync(context, links.CreateAsync(link), "created");

    private static async Task CreateAsync(ClientContext context, GroupLinks links)
    {
        LinkDefinition link = DefinitionOf(context);
        if (MergeCommands.LinkOf(context.Arguments, link) is { } merging)
        {
            await LinkCommands.ReportAsync(context, links.CreateActiveActiveAsync(merging), "created");
            return;
        }

        DivergenceReport? report =
            await LinkCommands.WaitAsync(context, $"Link '{link.Name}'", links.CreateWithReportAsync(link));
        JsonObject json = new() { ["link"] = link.Name, ["outcome"] = "created" };
        if (report is not null)
        {
            json["report"] = LinkText.ToJson(report);
        }

        context.Print($"Link '{link.Name}' created.{(report is null ? "" : " " + LinkText.Summary(report))}", json);
    }

    public static ClusterAddress? ClusterOf(ClientContext context, Option<IReadOnlyList<string>> option) =>
        context.Arguments.GetValue(option) is [_, ..] names
            ? new([.. names.Select(name => SettingText.Address(name, context.Settings.DefaultScheme))])
            : null;

    public static Option<IReadOnlyList<string>> Addresses(string name, string description) =>
        CommandLine.Option<IReadOnlyList<string>>(name, "ADDRESSES", $"{description}, comma-separated", text =>
        {
            // The default scheme is not known yet, but an error here names the option.
            List<string> addresses = [.. SettingText.Names(text)];
            addresses.ForEach(address => SettingText.Address(address));
            return addresses;
        });

    private static LinkDefinition DefinitionOf(ClientContext context)
    {
        ParseResult parsed = context.Arguments;
        ClusterAddress source = ClusterOf(context, Source)
            ?? throw new ArgumentException("--source is missing. Give the addresses of the primary's nodes.");
        TimeSpan? maxLag = parsed.GetValue(MaxLag) is var lag && lag == Timeout.InfiniteTimeSpan ? null : lag;
        return new(LinkCommands.NameOf(context), source with { ClusterId = parsed.GetValue(SourceCluster) })
        {
            Target = ClusterOf(context, Target),
            DiscardDivergentWrites = parsed.GetValue(Discard),
            Prefix = Encoding.UTF8.GetBytes(parsed.GetValue(Prefix) ?? ""),
            Arbiter = (ClusterOf(context, Arbiter), parsed.GetValue(ArbiterStore), parsed.GetValue(ArbiterLease)) switch
            {
                (null, null, null) when maxLag is null => null,
                ({ } cluster, var store, var lease) => new(cluster, store ?? "kv", lease ?? TimeSpan.FromSeconds(10))
                {
                    MaxLag = maxLag,
                },
                _ => throw new ArgumentException("--arbiter-store, --arbiter-lease and --max-lag need --arbiter."),
            },
        };
    }
}
