using System.CommandLine;
using System.Text.Json.Nodes;
using Replication.Cli.Output;
using Replication.Geo;
using Replication.Parsing;
using static Replication.Cli.Commands.LinkCreateCommand;

namespace Replication.Cli.Commands;

/// <summary>Creates, changes and deletes a standby cluster.</summary>
internal static class StandbySetupCommands
{
    private const string Unguarded =
        "Stating that the other cluster is stopped gives up the guarantee of one primary. If it runs, both clusters "
        + "can acknowledge writes.";

    private static readonly Option<string[]> Exclude = Names("--exclude", "stores and logs that are not copied");

    private static readonly Option<string[]> Include = Names("--include", "excluded stores and logs to copy again");

    private static readonly Option<string[]> Empty =
        Names("--empty", "stores and logs that had no complete copy at a failover, to start empty");

    private static readonly Option<bool> Replace =
        CommandLine.Flag("--replace", "take the place of the primary's standby, which must be gone for good");

    private static readonly Option<bool> Discard =
        CommandLine.Flag("--yes", "accept a cluster that has data; what the primary lacks moves into reports");

    private static readonly Option<bool> FirstStart = CommandLine.Flag(
        "--first-start", "on an empty primary: both regions are new, so stop waiting for the other one");

    private static readonly Option<IReadOnlyList<string>> Peer =
        Addresses("--peer", "where this cluster reaches the other one");

    private static readonly Option<bool> NoArbiter = CommandLine.Flag("--no-arbiter", "stop using the arbiter");

    private static readonly Option<bool> PrimaryIsStopped = CommandLine.Flag(
        "--primary-is-stopped", "go ahead although the primary cannot be told; allows two primaries if it is not");

    private static readonly Option<bool> StandbyIsStopped = CommandLine.Flag(
        "--standby-is-stopped", "go ahead although the standby cannot be told; allows two primaries if it is not");

    private static Option[] Definition =>
        [Source, SourceCluster, Target, .. ArbiterOptions.All, Exclude, Replace, Discard];

    public static Command Create() => StandbyCommands.Define(
        new Command("create", "Make this cluster the standby of another.").With([.. Definition, FirstStart]),
        (context, standby) => context.Arguments.GetValue(FirstStart)
            ? ConfirmFirstStartAsync(context, standby)
            : CreateAsync(context, standby));

    public static Command Update() => StandbyCommands.Define(
        new Command("update", "Change the exclusions, the arbiter or the other cluster's addresses.")
            .With([Peer, .. ArbiterOptions.All, NoArbiter, Exclude, Include, Empty, Confirmation.Yes]),
        UpdateAsync);

    public static Command Delete() => StandbyCommands.Define(
        new("delete", "Stop all copying. A standby becomes writable.")
        {
            Confirmation.Yes, PrimaryIsStopped, StandbyIsStopped,
        },
        DeleteAsync);

    private static async Task CreateAsync(ClientContext context, StandbyCluster standby)
    {
        ParseResult parsed = context.Arguments;
        StandbyDefinition definition = new(SourceOf(context))
        {
            Target = ClusterOf(context, Target),
            Arbiter = ArbiterOptions.Read(context),
            Exclude = NamesOf(parsed, Exclude),
            DiscardDivergentWrites = parsed.GetValue(Discard),
            ReplacesStandby = parsed.GetValue(Replace),
        };
        IReadOnlyList<GroupDivergence> reports = await StandbyCommands.WaitAsync(
            context, "Creating the standby", standby.CreateAsync(definition), definition.Source,
            definition.Arbiter?.Cluster);
        LostWrites[] lost = LostWrites.Of(reports, await standby.GetStatusAsync());
        StandbyCommands.Print(
            context,
            [
                $"This cluster is a standby of {definition.Source}. 'standby status' shows the progress of the copy.",
                .. lost.Length == 0 ? [] : LostWrites.Describe(lost),
            ],
            new JsonObject { ["outcome"] = "created", ["lost"] = LostWrites.ToJson(lost) });
    }

    private static async Task ConfirmFirstStartAsync(ClientContext context, StandbyCluster standby)
    {
        Refuse(context.Arguments, Definition, FirstStart);
        await StandbyCommands.WaitAsync(context, "Confirming the first start", standby.ConfirmFirstStartAsync());
        context.Print("The first start is confirmed.", new JsonObject { ["outcome"] = "confirmed" });
    }

    private static async Task UpdateAsync(ClientContext context, StandbyCluster standby)
    {
        ParseResult parsed = context.Arguments;
        if (parsed.GetValue(NoArbiter))
        {
            Refuse(parsed, ArbiterOptions.All, NoArbiter);
        }

        string[] emptied = NamesOf(parsed, Empty);
        bool hasChange = FindGiven(parsed, [Peer, .. ArbiterOptions.All, NoArbiter, Exclude, Include]) is not null;
        if (!hasChange && emptied.Length == 0)
        {
            throw new ArgumentException("Give --peer, --arbiter, --no-arbiter, --exclude, --include or --empty.");
        }

        StandbyStatus status = await standby.GetStatusAsync();
        StandbyUpdate update = new()
        {
            Peer = ClusterOf(context, Peer),
            Arbiter = ArbiterOptions.Read(context, status.Arbiter),
            RemovesArbiter = parsed.GetValue(NoArbiter),
            Exclude = NamesOf(parsed, Exclude),
            Include = NamesOf(parsed, Include),
        };
        if (emptied.Length > 0)
        {
            Confirmation.Require(
                parsed,
                $"Whatever has no complete copy of {string.Join(", ", emptied)} starts empty in this cluster. The "
                + "former data then stays only in the report of the old primary's failback. If that cluster will "
                + "return, 'standby failback' there fills these instead.");
        }

        if (hasChange)
        {
            await StandbyCommands.WaitAsync(
                context, "Updating", standby.UpdateAsync(update), update.Peer ?? status.Peer, update.Arbiter?.Cluster);
        }

        foreach (string name in emptied)
        {
            await StandbyCommands.WaitAsync(context, $"Emptying '{name}'", standby.EmptyAsync(name));
        }

        context.Print("Updated.", new JsonObject { ["outcome"] = "updated" });
    }

    private static async Task DeleteAsync(ClientContext context, StandbyCluster standby)
    {
        ParseResult parsed = context.Arguments;
        StandbyStatus status = await standby.GetStatusAsync();
        bool isPrimary = status.Role is GeoRole.Primary or GeoRole.Draining;
        if (status.Role is not null && parsed.GetValue(isPrimary ? PrimaryIsStopped : StandbyIsStopped))
        {
            throw new ArgumentException(
                $"This cluster is {LinkText.NameOf(status.Role)}. Check --endpoints. If the other cluster is stopped, "
                + $"give {(isPrimary ? StandbyIsStopped : PrimaryIsStopped).Name}.");
        }

        bool isStopped = parsed.GetValue(PrimaryIsStopped) || parsed.GetValue(StandbyIsStopped);
        string effect = status.Peer is null ? "There is nothing to stop."
            : isPrimary ? $"Deleting stops all copying to {status.Peer}, and GeoAcked writes that name it fail."
            : $"Deleting makes this copy independent and writable. It never gets the other writes of {status.Peer}.";
        Confirmation.Require(
            parsed,
            $"{StandbyText.Summary(status)} {effect} {(isStopped ? Unguarded + " " : "")}To change addresses or the "
            + "arbiter, use 'standby update'.");
        string? warning =
            await StandbyCommands.WaitAsync(context, "Deleting", standby.DeleteAsync(isStopped), status.Peer);
        context.Print(
            "This cluster has neither a standby nor a primary now.",
            new JsonObject { ["outcome"] = "deleted", ["warning"] = warning });
        LinkCommands.Warn(warning);
    }

    private static Option<string[]> Names(string name, string description) => new(name)
    {
        HelpName = "NAMES",
        Description = $"{description}, comma-separated",
        Arity = ArgumentArity.OneOrMore,
    };

    private static string[] NamesOf(ParseResult parsed, Option<string[]> option)
    {
        string[][] lists = Array.ConvertAll(parsed.GetValue(option) ?? [], SettingText.Items);
        return lists.Any(list => list.Length == 0)
            ? throw new ArgumentException($"{option.Name} is empty. Give at least one name.")
            : [.. lists.SelectMany(list => list).Distinct()];
    }

    private static Option? FindGiven(ParseResult parsed, Option[] options) =>
        Array.Find(options, option => parsed.GetResult(option) is { Implicit: false });

    private static void Refuse(ParseResult parsed, Option[] options, Option because)
    {
        if (FindGiven(parsed, options) is { } given)
        {
            throw new ArgumentException($"{given.Name} cannot be combined with {because.Name}.");
        }
    }
}
