using System.CommandLine;
using System.Globalization;
using System.Text.Json.Nodes;
using Replication.Backup;
using Replication.Backup.Format;
using Replication.Cli.Output;
using Replication.Cli.Settings;
using Replication.Parsing;

namespace Replication.Cli.Commands;

/// <summary>Lists and prunes the backups in a location.</summary>
internal static class BackupPruneCommands
{
    private static readonly Option<string[]> Keep = new("--keep")
    {
        HelpName = "RULES",
        Description = "a count, a duration, daily=N, weekly=N or monthly=N; comma-separated or repeated",
        Arity = ArgumentArity.OneOrMore,
    };

    private static readonly Option<bool> DryRun = CommandLine.Flag("--dry-run", "show the plan, and delete nothing");

    private static readonly Option<bool> DropMissing = CommandLine.Flag(
        "--drop-missing-groups", "do not keep the last copy of a group that the last good backup lacks");

    private static readonly Option<bool> DropKeys = CommandLine.Flag(
        "--drop-other-keys", "let backups displace earlier ones that their key file could not open");

    private static readonly Option<bool> DropHistory =
        CommandLine.Flag("--drop-history", "let backups without history displace those that have it");

    private static readonly Option<int?> DropLineage = CommandLine.Option<int?>(
        "--drop-lineage", "NUMBER", "also delete the backups of this lineage", text => Quantities.Count(text));

    public static Command List() =>
        new Command("list", "List the backups in a location, and the keys that they need.") { BackupCommands.Location }
            .Runs(ListAsync);

    public static Command Prune() => new Command("prune", "Delete old backups.")
    {
        BackupCommands.Location, Keep, DryRun, DropMissing, DropKeys, DropHistory, DropLineage,
    }.Runs(PruneAsync);

    private static async Task<ExitCode> ListAsync(ParseResult parsed)
    {
        string location = parsed.GetValue(BackupCommands.Location)!;
        (IReadOnlyList<ListedBackup> backups, string? whyEmpty) =
            await BackupCommands.RunAsync(parsed, location, "Listing", ListExistingAsync);
        Print(parsed, [.. backups.Select(ListRow)], backups);
        if (whyEmpty is not null)
        {
            Note(whyEmpty);
        }
        else if (backups.SelectMany(backup => backup.KeyIds).Distinct().ToArray() is [_, ..] keys)
        {
            Note($"Keep these keys for as long as the backups: {string.Join(", ", keys)}."
                + (backups.Any(backup => backup.Info is null) ? " Incomplete or unreadable ones may need more." : ""));
        }

        return ExitCode.Stopped;
    }

    private static async Task<(IReadOnlyList<ListedBackup> Backups, string? WhyEmpty)> ListExistingAsync(
        IBackupStorage storage, CancellationToken stop)
    {
        if (storage is DirectoryBackupStorage && !Path.Exists(storage.ToString()))
        {
            throw new BackupException(BackupError.Invalid, $"There is no directory '{storage}'. Check the location.");
        }

        IReadOnlyList<ListedBackup> backups = await BackupArchive.ListAsync(storage, stop);
        return (backups, backups.Count == 0 ? await BackupLocation.ExplainEmptyAsync(storage, stop) : null);
    }

    private static async Task<ExitCode> PruneAsync(ParseResult parsed)
    {
        BackupRetention keep = RetentionOf(parsed);
        PruneOptions options = new()
        {
            DryRun = parsed.GetValue(DryRun),
            DropMissingGroups = parsed.GetValue(DropMissing),
            DropOtherKeys = parsed.GetValue(DropKeys),
            DropHistory = parsed.GetValue(DropHistory),
            DropLineage = parsed.GetValue(DropLineage),
        };
        (IReadOnlyList<PruneDecision> plan, bool isVersioned) = await BackupCommands.RunAsync(
            parsed, parsed.GetValue(BackupCommands.Location)!, "Pruning", async (storage, stop) => (
                await BackupArchive.PruneAsync(storage, keep, options, stop),
                storage is IVersionedStorage { HasLeftDeleteMarker: true }));
        Print(parsed, [.. plan.Select(PruneRow)], plan.Select(decision => decision.Backup));
        int deleted = plan.Count(decision => !decision.IsKept);
        Note($"{(options.DryRun ? "Dry run: would delete" : "Deleted")} {deleted} of {plan.Count} backups.");
        if (deleted > 0 && isVersioned)
        {
            Note("The bucket has versioning, so it keeps the deleted backups. Only a lifecycle rule that expires "
                + "noncurrent versions frees their space.");
        }

        return ExitCode.Stopped;
    }

    // A repeated option adds a rule. Dropping the first would delete what it was meant to keep.
    private static BackupRetention RetentionOf(ParseResult parsed)
    {
        string rules = string.Join(',', parsed.ValuesOf(Keep.Name));
        RequiredSettings.Need(rules.Length == 0, Keep.Name);
        try
        {
            return BackupRetention.Parse(rules);
        }
        catch (FormatException error)
        {
            throw new NodeException(ExitCode.BadSetting, $"--keep is \"{rules}\": {error.Message}.", error);
        }
    }

    private static JsonObject RowOf(ListedBackup backup) => new()
    {
        ["backup"] = backup.Number,
        ["time"] = backup.Info?.CreatedAt.UtcDateTime.ToString("yyyy-MM-ddTHH:mm:ssZ", CultureInfo.InvariantCulture),
        ["type"] = backup.Info is null ? null : backup.Info.Parent is null ? "full" : "incremental",
        ["state"] = backup is { IsSuperseded: true, Problem: null }
            ? "superseded"
            : backup.State.ToString().ToLowerInvariant(),
        ["epoch"] = backup.Epoch == 0 ? null : backup.Epoch,
        ["bytes"] = backup.Info?.Groups.Sum(group => group.Bytes),
        ["lineage"] = backup.Info?.Lineage,
        ["owner"] = backup.Info is null ? null : backup.IsOwner,
    };

    private static JsonObject ListRow(ListedBackup backup)
    {
        JsonObject row = RowOf(backup);
        row.Insert(3, "base", backup.Info?.Parent);
        row["groups"] = ArrayOf(backup.Info?.Groups.Select(group => group.Name) ?? []);
        row["keys"] = ArrayOf(backup.KeyIds);
        if (backup.Info is { OmitsHistory: true })
        {
            row["history"] = "omitted";
        }

        if (backup.Info?.MissingGroups is [_, ..] missing)
        {
            row["missing"] = ArrayOf(missing);
        }

        return row;

        static JsonArray ArrayOf(IEnumerable<string> items) => new(items.Select(item => (JsonNode?)item).ToArray());
    }

    private static JsonObject PruneRow(PruneDecision decision)
    {
        JsonObject row = RowOf(decision.Backup);
        (row["action"], row["reason"]) = (decision.IsKept ? "keep" : "delete", decision.Reason);
        return row;
    }

    private static void Print(ParseResult parsed, JsonObject[] rows, IEnumerable<ListedBackup> backups)
    {
        foreach (JsonObject row in parsed.GetValue(CommandLine.Json) ? [] : rows)
        {
            if (row["groups"] is JsonArray groups && row["keys"] is JsonArray keys)
            {
                (row["groups"], row["keys"]) = (groups.Count > 3 ? $"{groups.Count} groups" : Join(groups), Join(keys));
            }

            if (row["missing"] is JsonArray missing)
            {
                row["missing"] = Join(missing);
            }
        }

        if (rows.Length > 0)
        {
            BackupCommands.PrintRows(parsed, rows);
        }

        BackupCommands.Warn(backups.Select(backup => backup.Problem).OfType<string>());

        static string? Join(JsonArray items) => items.Count == 0 ? null : string.Join(',', items.GetValues<string>());
    }

    private static void Note(string text) => Console.Error.WriteLine(DataText.Printable(text));
}
