using System.CommandLine;
using System.Text.Json.Nodes;
using Replication.Backup;
using Replication.Backup.Copying;
using Replication.Cli.Settings;
using Replication.Cluster.Record.Shell;
using Replication.Hosting;
using Replication.Kv.Shell;

namespace Replication.Cli.Commands;

/// <summary>Restores one store or log into the running cluster.</summary>
internal static class RestoreStoreCommand
{
    private static readonly Argument<string> Name =
        CommandLine.Argument("NAME", "the store or log in the backup", text => text);

    private static readonly Option<string> As =
        CommandLine.Option("--as", "NAME", "the name of the copy, which must be free", text => text);

    private static readonly Option<int?> Replicas = CommandLine.Number(
        "--replicas", "how many nodes hold the copy (default: as the original)", StoreLayout.MaxReplicas);

    private static readonly Option<bool> AllowOtherAccess =
        CommandLine.Flag("--allow-other-access", "accept that the policy has other access rules for the new name");

    public static Command Create()
    {
        Command command = new("restore-store", "Restore one store or log into the running cluster. Safe to repeat.")
        {
            BackupCommands.Location, Name, As, BackupCommands.Timestamp, BackupCommands.Revision,
            BackupCommands.Number, Replicas, AllowOtherAccess,
        };
        command.WithSettings("EncryptionKey").Options[^1].Description = "open the backup with this key file";
        return ClientContext.Define(command, RunAsync, hasStore: false);
    }

    private static async Task RunAsync(ClientContext context)
    {
        ParseResult parsed = context.Arguments;
        RequiredSettings.Need(parsed.GetValue(As) is null, As.Name);
        (string original, string name) = (parsed.GetRequiredValue(Name), parsed.GetValue(As)!);
        CatalogArguments.Check(name, GroupKind.KeyValueStore);
        await context.GetGroupsAsync();
        Action<IEnumerable<string>> warn = BackupCommands.WarnOnce();
        CopyResult result = await BackupCommands.RunAsync(
            parsed, parsed.GetValue(BackupCommands.Location)!, "Restoring",
            (storage, stop) => RestoreAsync(context, storage, name, warn, stop));
        warn(result.Warnings);
        context.Print(
            result.WasComplete
                ? $"'{name}' was already restored from backup {result.Backup} of '{original}'. Nothing was changed."
                : $"Restored '{original}' from backup {result.Backup} as '{name}'."
                    + string.Concat(result.Parts.Select(part => Environment.NewLine + Describe(part))),
            new()
            {
                ["name"] = name,
                ["restoredFrom"] = original,
                ["backup"] = result.Backup,
                ["changed"] = !result.WasComplete,
                ["parts"] = new JsonArray(
                [
                    .. result.Parts.Select(JsonNode? (part) => new JsonObject
                    {
                        ["group"] = part.Name,
                        [UnitOf(part)] = part.Position.Revision,
                        ["time"] = TimeOf(part),
                    }),
                ]),
            });
    }

    private static string Describe(RestoredGroup part) => $"'{part.Name}' was restored to {UnitOf(part)} "
        + $"{part.Position.Revision}{(TimeOf(part) is { } time ? $" of {time}" : "")}.";

    private static string UnitOf(RestoredGroup part) => part.Kind == GroupKind.ReplicatedLog ? "position" : "revision";

    private static string? TimeOf(RestoredGroup part) =>
        part.Position.Timestamp == default ? null : part.Position.Timestamp.ToUtcText();

    private static async Task<CopyResult> RestoreAsync(
        ClientContext context, IBackupStorage storage, string name, Action<IEnumerable<string>> warn,
        CancellationToken stop)
    {
        ParseResult parsed = context.Arguments;
        RestoreOptions options = new()
        {
            Groups = [parsed.GetRequiredValue(Name)],
            Backup = parsed.GetValue(BackupCommands.Number),
            Timestamp = parsed.GetValue(BackupCommands.Timestamp),
            Revision = parsed.GetValue(BackupCommands.Revision),
            KeyWrapper = context.Settings.Host.Keys,
            Warn = warn,
        };
        CopyRestore restore =
            new(context.Client.Restores(parsed.GetValue(Replicas), parsed.GetValue(AllowOtherAccess)), name, stop);
        try
        {
            return await context.Client.WatchTransferAsync(restore.RunAsync(storage, options));
        }
        catch (Exception e) when (e is StorageFailedException or IOException or UnauthorizedAccessException)
        {
            throw new NodeException(
                ExitCode.NotDone,
                $"Cannot unpack the backup in '{Path.GetTempPath()}'. Set TMPDIR (TMP on Windows) to a folder with "
                + $"enough space. {e.Message}", e);
        }
        finally
        {
            if (restore.IsUnfinished)
            {
                await Console.Error.WriteLineAsync(
                    "The restore may be unfinished. Repeat the command to continue it, or run 'replication store "
                    + $"delete {name}'.",
                    CancellationToken.None);
            }
        }
    }
}
