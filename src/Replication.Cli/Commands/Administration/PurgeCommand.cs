using System.CommandLine;
using System.Text.Json;
using System.Text.Json.Nodes;
using Replication.Cli.Output;
using Replication.Hosting;
using Replication.Parsing;

namespace Replication.Cli.Commands;

/// <summary>Erases deleted data from the files of all nodes.</summary>
internal static class PurgeCommand
{
    private static readonly Argument<string[]> Names = new("NAME")
    {
        Description = "the stores and logs, which may have been deleted",
        Arity = ArgumentArity.OneOrMore,
    };

    private static readonly Option<bool> DryRun =
        CommandLine.Flag("--dry-run", "only name the holds and the copies that a purge cannot reach");

    private static readonly Option<TimeSpan?> StallTimeout = CommandLine.Option<TimeSpan?>(
        "--stall-timeout", "DURATION", "how long to wait while nothing advances (10s)",
        text => Quantities.Duration(text) is { Ticks: > 0 } value
            ? value
            : throw new FormatException("a positive duration is expected"));

    public static Command Create() => ClientContext.Define(
        new("purge", "Erase deleted, overwritten and trimmed data from all files.")
        {
            Names, DryRun, StallTimeout, Confirmation.Yes,
        },
        RunAsync,
        hasStore: false);

    private static async Task RunAsync(ClientContext context)
    {
        string[] names = context.Arguments.GetRequiredValue(Names);
        PurgeOptions options = new() { DryRun = true, EndHolds = context.Arguments.GetValue(Confirmation.Yes) };
        options.StallTimeout = context.Arguments.GetValue(StallTimeout) ?? options.StallTimeout;
        PurgeResult result = await context.Client.WaitAsync("Checking", context.Client.PurgeAsync(names, options));
        if (context.Arguments.GetValue(DryRun))
        {
            Print(context, "dry-run", "Nothing was changed.", result);
            return;
        }

        if (result.Remaining.Where(copy => copy.Kind == RemainingCopyKind.Hold).ToArray() is [_, ..] holds)
        {
            Confirmation.Require(
                context.Arguments,
                $"{string.Join(' ', holds.AsEnumerable())} A scan or a linked cluster that stays behind loses its hold "
                + "too.");
            options.EndHolds = true;
        }

        options.DryRun = false;
        result = await context.Client.WaitAsync("Purging", context.Client.PurgeAsync(names, options));
        Report(context, result);
    }

    private static void Report(ClientContext context, PurgeResult result)
    {
        if (result.IsComplete)
        {
            Print(context, "purged", "Purged. Earlier exports, and backups taken by hand, are unchanged.", result);
        }
        else if (result.Remaining.Any(copy => copy.Kind is RemainingCopyKind.Node or RemainingCopyKind.Hold))
        {
            bool isHeld = result.Remaining.Any(copy => copy.Kind == RemainingCopyKind.Hold);
            Print(context, "unfinished", $"Not finished. Repeat the purge{(isHeld ? " with --yes" : "")}.", result);
            context.ExitCode = ExitCode.NotDone;
        }
        else
        {
            Print(context, "copies-remain", "The nodes are purged, but other copies may remain.", result);
            context.ExitCode = ExitCode.ProblemsFound;
        }
    }

    private static void Print(ClientContext context, string outcome, string summary, PurgeResult result) =>
        context.Print(
            string.Join(
                Environment.NewLine, result.Remaining.Select(copy => DataText.Printable($"{copy}")).Append(summary)),
            new() { ["outcome"] = outcome, ["remaining"] = new JsonArray([.. result.Remaining.Select(JsonOf)]) });

    private static JsonNode JsonOf(RemainingCopy copy) => new JsonObject
    {
        ["store"] = copy.Store,
        ["kind"] = JsonNamingPolicy.KebabCaseLower.ConvertName(copy.Kind.ToString()),
        ["description"] = copy.Description,
    };
}
