using System.CommandLine;
using System.Globalization;
using System.Text.Json.Nodes;
using Replication.Cli.Output;
using Replication.Geo;
using Replication.Grpc.Surveys;
using Replication.Primitives;
using Whole = Replication.Cli.Commands.PartitionedLinkCommands;

namespace Replication.Cli.Commands;

/// <summary>The commands for links between clusters. Each acts on the cluster at <c>--endpoints</c>.</summary>
internal static class LinkCommands
{
    public const string Unguarded =
        "With --primary-is-stopped, an arbiter that cannot be reached no longer prevents two primaries. Keep the old "
        + "primary stopped until it can reach this cluster.";

    private static readonly Option<string> Log = CommandLine.Option(
        "--log", "NAME", "a log, instead of a store",
        text => text.Length > 0 ? text : throw new FormatException("a name is expected"));

    private static readonly Option<int?> Partition = CommandLine.Option<int?>(
        "--partition", "NUMBER", "only this partition, from 0 (default: all)",
        text => int.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out int index)
            ? index
            : throw new FormatException("a number from 0 is expected"));

    public static readonly Option<bool> Force =
        CommandLine.Flag("--force", "take the arbiter's lease from a primary that still renews it");

    private static readonly Option<bool> PrimaryIsStopped = CommandLine.Flag(
        "--primary-is-stopped", "with --force, go ahead without the arbiter; allows two primaries if it is not");

    public static Argument<string> Name { get; } = new("NAME") { Description = "the link" };

    public static Command Create() => new("link", "Replicate a store or log to another cluster, and fail over.")
    {
        LinkCreateCommand.Create(),
        LinkUpdateCommand.Create(),
        Define(new("status", "Show this cluster's role, and each link's lag and RPO."), StatusAsync, Whole.StatusAsync),
        Define(
            new("pause", "Stop copying and automatic failover.") { Name },
            (context, links) => ReportAsync(context, links.PauseAsync(NameOf(context)), "paused"),
            (context, links) => Whole.ReportAsync(context, links.PauseAsync(NameOf(context)), "paused")),
        Define(
            new("resume", "Continue a paused link.") { Name },
            (context, links) => ReportAsync(context, links.ResumeAsync(NameOf(context)), "resumed"),
            (context, links) => Whole.ReportAsync(context, links.ResumeAsync(NameOf(context)), "resumed")),
        Define(
            new("switchover", "Make this standby the primary without losing a write.") { Name },
            (context, links) => PromoteAsync(context, links, () => links.SwitchoverAsync(NameOf(context))),
            Whole.SwitchoverAsync),
        Define(
            new("failover", "Make this standby the primary now. Can lose writes.")
            {
                Name, Confirmation.Yes, EpochOption.Option, Force, PrimaryIsStopped,
            },
            FailoverAsync, Whole.FailoverAsync),
        Define(
            new("failback", "Make this former primary a standby, and report lost writes.") { Name, Confirmation.Yes },
            FailbackAsync, Whole.FailbackAsync),
        DivergenceCommand.Create(),
        MergeCommands.Conflicts(),
        Define(
            new("delete", "Remove a link. A standby becomes writable.") { Name, Confirmation.Yes, MergeCommands.Peer },
            DeleteAsync, Whole.DeleteAsync),
    };

    /// <summary>Adds the options that select a cluster and a group, and the actions for one group and for all
    /// partitions.</summary>
    public static Command Define(
        Command command, Func<ClientContext, GroupLinks, Task> action,
        Func<ClientContext, PartitionedLinks, Task> partitioned) =>
        ClientContext.Define(command.With(Log, Partition), async context =>
        {
            string name = StoreOf(context);
            int? count = await context.CountPartitionsAsync(name);
            try
            {
                await ((count, context.Arguments.GetValue(Partition)) switch
                {
                    (null, null) => action(context, context.Client.Links(name)),
                    (int all, null) => partitioned(context, new(name, all, context.Client.Links)),
                    (int all, int index) when index < all =>
                        action(context, context.Client.Links(new PartitionName(name, index, all).ToString())),
                    (_, int index) => throw new ArgumentException(
                        $"--partition is {index}, but '{name}' has "
                        + (count is null ? "no partitions." : $"the partitions 0 to {count - 1}.")),
                });
            }
            catch (PartitionedLinkException e)
            {
                throw new NodeException(ExitCode.NotDone, e.Message, e);
            }
            catch (LinkException e)
            {
                throw Failure(e);
            }
        });

    public static NodeException Failure(LinkException error) =>
        new(error.Error == LinkError.Invalid ? ExitCode.BadSetting : ExitCode.NotDone, error.Message, error);

    /// <summary>Names the selected group or partition in the output.</summary>
    public static string GroupOf(ClientContext context) =>
        StoreOf(context) + (context.Arguments.GetValue(Partition) is int index ? $"#{index}" : "");

    public static string StoreOf(ClientContext context) => (context.StoreName, context.Arguments.GetValue(Log)) switch
    {
        (not null, not null) => throw new ArgumentException("Give either --store or --log."),
        var (store, log) => store ?? log ?? "kv",
    };

    public static string NameOf(ClientContext context) => context.Arguments.GetRequiredValue(Name);

    /// <summary>Waits for a change of a link. Once it is slow, this names the other cluster's addresses.</summary>
    public static async Task<T> WaitAsync<T>(ClientContext context, string description, Task<T> work)
    {
        await context.Client.WaitAsync(description, (Task)work, survey => NamePeers(context, survey));
        return await work;
    }

    public static async Task ReportAsync(ClientContext context, Task work, string outcome)
    {
        string name = NameOf(context);
        await context.Client.WaitAsync($"Link '{name}'", work, survey => NamePeers(context, survey));
        context.Print($"Link '{name}' {outcome}.", new JsonObject { ["link"] = name, ["outcome"] = outcome });
    }

    public static async Task ReportDeleteAsync(ClientContext context, GroupLinks links)
    {
        Task<string?> delete = links.DeleteWithWarningAsync(NameOf(context));
        await ReportAsync(context, delete, "deleted");
        Warn(await delete);
    }

    public static void Warn(string? warning)
    {
        if (warning is not null)
        {
            Console.Error.WriteLine(DataText.Printable($"Warning: {warning}"));
        }
    }

    private static IEnumerable<string> NamePeers(ClientContext context, Survey survey)
    {
        string[] given =
        [
            .. context.Arguments.CommandResult.Command.Options.OfType<Option<IReadOnlyList<string>>>()
                .Where(option => option.Name != "--target").SelectMany(each => context.Arguments.GetValue(each) ?? []),
        ];
        return given.Length > 0
            ? [$"Waiting for {string.Join(", ", given)}."]
            : survey.Groups.Where(group => Survey.Matches(group, StoreOf(context))).SelectMany(group => group.Links)
                .Where(link => link.Name == NameOf(context)).Take(1)
                .Select(link => $"Waiting for {string.Join(", ", link.PeerEndpoints)}. {link.Error}".TrimEnd());
    }

    private static async Task StatusAsync(ClientContext context, GroupLinks links)
    {
        GeoStatus status = await links.GetStatusAsync();
        context.Print(LinkText.Summary(GroupOf(context), status), LinkText.ToJson(GroupOf(context), status));
        if (!context.IsJson)
        {
            LinkText.WriteDetails(status);
        }
    }

    private static async Task PromoteAsync(
        ClientContext context, GroupLinks links, Func<Task<Promotion>> promote, FencingEpoch? fencing = null)
    {
        GeoStatus before = await links.GetStatusAsync();
        (long epoch, long cut, TimeSpan? rpo) = await WaitAsync(context, "Promoting", promote());
        bool isChanged = before.Role != GeoRole.Primary || before.Epoch != epoch;
        string state = $"the primary of '{GroupOf(context)}' in link epoch {epoch}, after revision {cut}.";
        JsonObject json = new()
        {
            ["epoch"] = epoch,
            ["cut"] = cut,
            ["rpoMs"] = LinkText.Milliseconds(rpo),
            ["changed"] = isChanged,
        };
        if (fencing is not null)
        {
            state += $" Its fencing tokens have epoch {fencing.Epoch} or above.";
            json["fencingEpoch"] = fencing.Epoch;
            json["fencingEpochRaised"] = fencing.IsRaised;
        }

        string effect = fencing is { IsRaised: true } ? "Only the fencing epoch was raised" : "Nothing changed";
        context.Print(
            isChanged
                ? $"This cluster is {state} RPO: {LinkText.Duration(rpo)}."
                : $"{effect}: this cluster is already {state} To promote the standby, give its --endpoints.",
            json);
    }

    private static async Task FailoverAsync(ClientContext context, GroupLinks links)
    {
        int? wanted = context.Arguments.GetValue(EpochOption.Option);
        bool isForced = context.Arguments.GetValue(Force);
        bool isStopped = context.Arguments.GetValue(PrimaryIsStopped);
        if (isStopped && !isForced)
        {
            throw new ArgumentException("--primary-is-stopped needs --force.");
        }

        string onPrimary = isForced
            ? "On a primary, this changes the epoch if the arbiter refuses it, or if its peer is a primary too."
            : wanted is null ? "A failover changes nothing on a primary."
            : $"On a primary, this only raises a lower fencing epoch to {wanted}, which ends held locks.";
        await ConfirmAsync(context, links, (status, link) => status.Role == GeoRole.Primary
            ? $"{onPrimary} To replace the primary, give the standby's --endpoints."
            : $"A failover makes this cluster the primary. Writes that it has not received from {link.Peer} are lost; "
                + "a later failback there lists them. "
                + (link.Arbiter is null ? "That cluster accepts writes until it hears from this one. " : "")
                + (isForced && link.Arbiter is { } third
                    ? $"Writes stop in both clusters for up to {LinkText.Duration(third.LeaseDuration)}. "
                    : "")
                + (isStopped ? Unguarded + " " : "")
                + EpochOption.WarningFor(context.Arguments)
                + "If both clusters are reachable, use 'link switchover', which loses nothing.");
        FencingEpoch? fencing = null;
        if (wanted is int epoch)
        {
            // Every group has at least epoch 1, so this only reads it.
            int current = await links.RaiseEpochAsync(1);
            await EpochOption.ApplyAsync(context, links);
            fencing = new(Math.Max(current, epoch), IsRaised: epoch > current);
        }

        string name = NameOf(context);
        await PromoteAsync(
            context, links, () => isForced ? links.ForceFailoverAsync(name, isStopped) : links.FailoverAsync(name),
            fencing);
        Warn(isStopped ? Unguarded : null);
    }

    private static async Task FailbackAsync(ClientContext context, GroupLinks links)
    {
        await ConfirmAsync(context, links, (_, link) =>
            $"A failback replaces this cluster's data with that of {link.Peer}. Writes that only this cluster has "
            + "are saved in a divergence report, and then removed.");
        GeoStatus before = await links.GetStatusAsync();
        DivergenceReport? report =
            await WaitAsync(context, "Failing back", links.FailbackAsync(NameOf(context)));
        bool isChanged = before.Role != GeoRole.Standby || (report is not null && !before.Reports.Contains(report));
        string? lost = report is null ? null : LinkText.Summary(report);
        context.Print(
            isChanged
                ? $"This cluster is a standby. {lost ?? "No write was lost."}"
                : "Nothing changed: this cluster is already a standby. "
                    + (lost ?? "To fail back a former primary, give its --endpoints."),
            new JsonObject { ["report"] = report is null ? null : LinkText.ToJson(report), ["changed"] = isChanged });
    }

    private static async Task DeleteAsync(ClientContext context, GroupLinks links)
    {
        if (await MergeCommands.TryDeleteAsync(context, links))
        {
            return;
        }

        await ConfirmAsync(context, links, (status, link) => "Deleting the link " + (status.Role == GeoRole.Primary
            ? $"stops copying to {link.Peer}, and GeoAcked writes that name it fail."
            : $"makes this copy independent and writable. It never receives the remaining writes of {link.Peer}.")
            + " A new standby copies everything again. To change addresses or the primary, use 'link update'.");
        await ReportDeleteAsync(context, links);
    }

    // The status may be out of date, so no role skips the question.
    private static async Task ConfirmAsync(
        ClientContext context, GroupLinks links, Func<GeoStatus, LinkStatus, string> effect)
    {
        GeoStatus status = await links.GetStatusAsync();
        LinkStatus link = status.Links.FirstOrDefault(link => link.Name == NameOf(context)) ?? throw new LinkException(
            LinkError.NotFound,
            $"'{GroupOf(context)}' has no link '{NameOf(context)}' in this cluster. 'link status' lists its links.");
        Confirmation.Require(
            context.Arguments,
            $"{LinkText.Summary(GroupOf(context), status)} Current RPO: {LinkText.Duration(link.Rpo)}. "
            + effect(status, link));
    }

    private sealed record FencingEpoch(int Epoch, bool IsRaised);
}
