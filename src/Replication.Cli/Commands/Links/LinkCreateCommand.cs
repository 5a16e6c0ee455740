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

    public static readonly Option<IReadOnlyList<string>> Target =
        Addresses("--target", "where the primary reaches this cluster (default: its members' addresses)");

    private static readonly Option<string> Prefix = CommandLine.Option(
        "--prefix", "TEXT", "copy only the keys that start with this",
        text => text.Length > 0 ? text : throw new FormatException("omit it to copy all keys"));

    private static readonly Option<bool> Discard =
        CommandLine.Flag("--yes", "link a group that has data; what the primary lacks moves into a report");

    public static Command Create() => LinkCommands.Define(
        new Command("create", "Make this cluster's empty store or log a standby of another cluster, or merge with it.")
        {
            LinkCommands.Name, Source, SourceCluster, Target, Prefix,
        }.With([.. ArbiterOptions.All, MergeCommands.Merge, MergeCommands.MaxAbsence, Discard]),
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

    public static ClusterAddress SourceOf(ClientContext context)
    {
        ClusterAddress source = ClusterOf(context, Source)
            ?? throw new ArgumentException("--source is missing. Give the addresses of the primary's nodes.");
        return source with { ClusterId = context.Arguments.GetValue(SourceCluster) };
    }

    private static LinkDefinition DefinitionOf(ClientContext context) =>
        new(LinkCommands.NameOf(context), SourceOf(context))
        {
            Target = ClusterOf(context, Target),
            DiscardDivergentWrites = context.Arguments.GetValue(Discard),
            Prefix = Encoding.UTF8.GetBytes(context.Arguments.GetValue(Prefix) ?? ""),
            Arbiter = ArbiterOptions.Read(context),
        };
}
