using System.CommandLine;
using Replication.Backup;
using Replication.Backup.Format;
using Replication.Cli.Output;
using Replication.Cli.Settings;
using Replication.Patterns.Undo;

namespace Replication.Cli.Commands;

/// <summary>Undoes mistaken deletes and overwrites in a store.</summary>
internal static class UndoCommand
{
    private static readonly Option<UndoRange?> Revisions = CommandLine.Option<UndoRange?>(
        "--revisions", "FIRST[..LAST]", "the revisions of the mistake", text => ParseRevisions(text));

    private static readonly Option<HybridTimestamp?> Since = CommandLine.Option<HybridTimestamp?>(
        "--since", "TIME", "the ISO 8601 time at which the mistake began", text => ParseStart(text));

    private static readonly Option<HybridTimestamp?> Until = CommandLine.Option<HybridTimestamp?>(
        "--until", "TIME", "the time at which it ended", text => StoreText.Timestamp(text));

    private static readonly Option<bool> DeletesOnly =
        CommandLine.Flag("--deletes-only", "leave alone the revisions that wrote a value");

    private static readonly Option<bool> Split =
        CommandLine.Flag("--split", "undo each key of a transaction on its own, as after a mistaken import");

    private static readonly Option<bool> DryRun =
        CommandLine.Flag("--dry-run", "write nothing; list what would be written and skipped");

    private static readonly Option<string> Backups = CommandLine.Option(
        "--backups", "LOCATION", "read the history that the store has discarded from these backups",
        BackupLocations.Parse);

    private static readonly Option<bool> AllowUnproven = CommandLine.Flag(
        "--allow-unproven", "where no backup has the history, bring back the keys that are missing since the last one");

    public static Command Create()
    {
        Command command = new Command(
            "undo", "Bring back deleted or overwritten keys that have not changed since. Safe to repeat.")
            .With(Revisions, Since, Until, DryRun).WithRange().WithPartition()
            .With(DeletesOnly, Split, Backups, AllowUnproven).WithS3();
        command.WithSettings("EncryptionKey").Options[^1].Description = "open the backups with this key file";
        return ClientContext.Define(command, RunAsync);
    }

    private static UndoRange ParseRevisions(string text)
    {
        long[] ends = Array.ConvertAll(text.Split("..", 2), end => StoreText.Positive(end));
        return ends[0] <= ends[^1]
            ? new(ends[0], ends[^1], IsTime: false)
            : throw new FormatException("a revision, or a range such as 17..20, is expected");
    }

    // An ISO 8601 time includes its whole millisecond.
    private static HybridTimestamp ParseStart(string text) => text.Contains('-', StringComparison.Ordinal)
        ? HybridTimestamp.FromUnixMilliseconds(StoreText.Timestamp(text).UnixMilliseconds)
        : StoreText.Timestamp(text);

    private static async Task RunAsync(ClientContext context)
    {
        ParseResult parsed = context.Arguments;
        UndoRange range = (parsed.GetValue(Revisions), parsed.GetValue(Since), parsed.GetValue(Until)) switch
        {
            ({ } revisions, null, null) => revisions,
            (null, { } since, { } until) when since <= until => new(since.Value, until.Value, IsTime: true),
            _ => throw new ArgumentException("Give either --revisions, or --since and a later --until."),
        };
        RangeBounds bounds = StoreOptions.BoundsOf(parsed);
        if (bounds.Prefix is [] || bounds.From is [] || bounds.To is [])
        {
            throw new ArgumentException("--prefix, --from and --to must not be empty. Omit them to undo in all keys.");
        }

        UndoOptions options = new(range)
        {
            Keys = bounds.ToRange(),
            DeletesOnly = parsed.GetValue(DeletesOnly),
            Split = parsed.GetValue(Split),
            DryRun = parsed.GetValue(DryRun),
            AllowUnproven = parsed.GetValue(AllowUnproven),
        };

        // Each partition has its own revisions.
        IReadOnlyList<IKeyValueStore> partitions = range.IsTime && await context.OpenWholeStoreAsync() is { } whole
            ? whole.Partitions
            : [await context.OpenPartitionAsync()];
        using StoreUndo undo = new(partitions);
        try
        {
            UndoReport report = parsed.GetValue(Backups) is { } location
                ? await BackupCommands.RunAsync(parsed, location, "Undoing", WithBackupsAsync)
                : await Terminal.WithProgressAsync("Undoing", undo.RunAsync(options, default));
            UndoText.Print(context, report, options.DryRun, withGroups: partitions.Count > 1);
            context.ExitCode = report.NeedDecision > 0 ? ExitCode.ConditionFailed : ExitCode.Stopped;
        }
        catch (Exception e) when (undo.IsWriting && e is ReplicationException or NodeException)
        {
            await Console.Error.WriteLineAsync("The undo may be unfinished. Repeat the command to continue it.");
            throw;
        }
        catch (Exception e) when (e is StorageFailedException or IOException or UnauthorizedAccessException)
        {
            throw new NodeException(
                ExitCode.NotDone,
                $"Cannot use temporary files in '{Path.GetTempPath()}'. Set TMPDIR (TMP on Windows) to a folder with "
                + $"enough space, and repeat the command. {e.Message}", e);
        }

        async Task<UndoReport> WithBackupsAsync(IBackupStorage storage, CancellationToken stop)
        {
            BackupLocation backups = await BackupLocation.OpenAsync(storage, stop);
            backups.Keys = context.Settings.Host.Keys;
            return await undo.RunAsync(options with { Backups = backups }, stop);
        }
    }
}
