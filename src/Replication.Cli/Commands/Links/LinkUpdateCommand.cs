using System.CommandLine;
using System.Text.Json.Nodes;
using Replication.Cli.Output;
using Replication.Geo;
using static Replication.Cli.Commands.LinkCreateCommand;

namespace Replication.Cli.Commands;

/// <summary>Changes the addresses, the primary or the lag limit of a link.</summary>
internal static class LinkUpdateCommand
{
    private static readonly Option<IReadOnlyList<string>> Target =
        Addresses("--target", "where the primary reaches the standby");

    private static readonly Option<IReadOnlyList<string>> Arbiter =
        Addresses("--arbiter", "new addresses of the link's arbiter");

    public static Command Create() => LinkCommands.Define(
        new("update", "Give this standby's link new addresses, or another primary.")
        {
            LinkCommands.Name, Source, SourceCluster, Target, Arbiter, ArbiterOptions.MaxLag, Confirmation.Yes,
        },
        ExecuteAsync,
        (context, links) =>
            PartitionedLinkCommands.ReportAsync(context, links.UpdateAsync(UpdateOf(context)), "updated"));

    private static LinkUpdate UpdateOf(ClientContext context)
    {
        Guid cluster = context.Arguments.GetValue(SourceCluster);
        return new(LinkCommands.NameOf(context))
        {
            Source = ClusterOf(context, Source) is { } source ? source with { ClusterId = cluster }
                : cluster == Guid.Empty ? null : throw new ArgumentException("--source-cluster needs --source."),
            Target = ClusterOf(context, Target),
            Arbiter = ClusterOf(context, Arbiter),
            MaxLag = context.Arguments.GetValue(ArbiterOptions.MaxLag),
            DiscardDivergentWrites = context.Arguments.GetValue(Confirmation.Yes),
        };
    }

    private static async Task ExecuteAsync(ClientContext context, GroupLinks links)
    {
        LinkUpdate update = UpdateOf(context);
        (DivergenceReport? report, string? warning) =
            await LinkCommands.WaitAsync(context, $"Link '{update.Name}'", links.UpdateWithWarningAsync(update));
        LinkCommands.Warn(warning);
        context.Print(
            $"Link '{update.Name}' updated.{(report is null ? "" : " " + LinkText.Summary(report))}",
            new JsonObject
            {
                ["link"] = update.Name,
                ["outcome"] = "updated",
                ["report"] = report is null ? null : LinkText.ToJson(report),
            });
    }
}
