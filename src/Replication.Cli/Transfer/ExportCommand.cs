using System.CommandLine;
using System.Text.Json.Nodes;
using Replication.Cli.Commands;
using Replication.Cli.Output;
using Replication.Cli.Settings;
using Replication.Hosting;
using Replication.Parsing;
using Replication.Storage.Files;
using Replication.Storage.Files.Shell;

namespace Replication.Cli.Transfer;

/// <summary>Writes a store or a log as JSON Lines.</summary>
internal static class ExportCommand
{
    private static readonly Argument<string> Target = CommandLine.Argument(
        "FILE", "a new file (default: standard output)", SettingText.Path, isOptional: true);

    private static readonly Option<bool> AllowFiltered = CommandLine.Flag(
        "--allow-filtered", "leave out what a policy or a gateway's source hides or masks, instead of failing");

    public static Command Create() => TransferCommand.Define(
        new Command("export", "Write a store at one revision, or a log, as JSON Lines.") { Target }
            .WithRange().WithConsistency().With(TransferCommand.IgnoreExpiry, AllowFiltered),
        RunAsync);

    private static async Task RunAsync(ClientContext context, string? log)
    {
        string path = context.Arguments.GetValue(Target) ?? "-";
        using ProgressLine<long> progress = new(count => $"Exported {count:N0} records");
        RangeBounds bounds = StoreOptions.BoundsOf(context.Arguments);
        ExportOptions options = new()
        {
            Range = log is null ? bounds.ToRange() : default,
            FromPosition = log is null ? null : PositionOf(bounds),
            Consistency = StoreOptions.ConsistencyOf(context.Arguments, context.StoreName),
            IgnoreExpiry = context.Arguments.GetValue(TransferCommand.IgnoreExpiry),
            AllowFiltered = context.Arguments.GetValue(AllowFiltered),
            Progress = path == "-" && !Console.IsOutputRedirected ? null : progress,
        };
        try
        {
            if (path != "-")
            {
                ExportResult result = await WriteFileAsync(path, ExportAsync);
                JsonObject json = new() { ["records"] = result.Records };
                json[log is null ? "revision" : "lastPosition"] = log is null ? result.Revision : result.LastPosition;
                if (result.IsFiltered)
                {
                    json["filtered"] = true;
                }

                context.Print(Describe(result), json);
                return;
            }

            await using Stream output = Console.OpenStandardOutput();
            await OutputPipe.WhileOpenAsync(
                async stop => await Console.Error.WriteLineAsync(
                    Describe(await ExportAsync(output, stop)), CancellationToken.None));
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw new NodeException(ExitCode.BadSetting, $"The export cannot be written: {e.Message}", e);
        }
        catch (LogTrimmedException e)
        {
            throw new NodeException(ExitCode.KeyNotFound, e.Message, e);
        }
        catch (NotPrimaryException e)
        {
            throw new NodeException(
                ExitCode.NotDone, $"{e.Message} To export a standby, use --consistency prefix --ignore-expiry.", e);
        }

        async Task<ExportResult> ExportAsync(Stream stream, CancellationToken stop)
        {
            ExportResult done = await context.Client.WatchTransferAsync(
                WriteAsync(context, log, stream, options, stop), () => progress.Latest);
            progress.Clear();
            return done;
        }
    }

    private static async Task<ExportResult> WriteAsync(
        ClientContext context, string? log, Stream output, ExportOptions options, CancellationToken stop)
    {
        if (log is null)
        {
            return await (await context.OpenWholeStoreAsync() is { } store
                ? store.ExportAsync(output, options, stop)
                : (await context.OpenPartitionAsync()).ExportAsync(output, options, stop));
        }

        return await (!context.HasChosenPartition() && await context.OpenPartitionedLogAsync(log) is { } whole
            ? whole.ExportAsync(output, options, stop)
            : context.Client.ReplicatedLog(await context.ChooseGroupAsync(log)).ExportAsync(output, options, stop));
    }

    private static string Describe(ExportResult result) =>
        $"Exported {result.Records:N0} records" + (result.Revision > 0 ? $" at revision {result.Revision}." : ".")
        + (result.IsFiltered ? " The export is filtered, so it may lack keys and fields." : "");

    private static long? PositionOf(RangeBounds bounds) => bounds switch
    {
        { IsGiven: false } => null,
        (null, { } from, null) when long.TryParse(from, out long position) && position > 0 => position,
        _ => throw new ArgumentException("A log has no keys. Give only --from, with a position of at least 1."),
    };

    // The file gets its name only when it is whole and flushed.
    private static async Task<ExportResult> WriteFileAsync(
        string path, Func<Stream, CancellationToken, Task<ExportResult>> export)
    {
        if (Path.Exists(path) || path.EndsWith(".csv", StringComparison.OrdinalIgnoreCase))
        {
            throw new IOException(Path.Exists(path)
                ? $"'{path}' already exists. Delete it, or choose another name."
                : $"its format is JSON Lines, but '{path}' names a CSV file. Use the extension .jsonl.");
        }

        string partial = $"{Path.GetFullPath(path)}.{Random.Shared.Next():x8}.partial";
        using StopSignals signals = new();
        FileStream output = PrivateFiles.Create(partial);
        try
        {
            ExportResult result;
            await using (output)
            {
                result = await export(output, signals.Requested);
            }

            PhysicalFileSystem folder = new(Path.GetDirectoryName(partial)!);
            using (IFile written = folder.Open(Path.GetFileName(partial), FileOpenMode.Existing))
            {
                written.Sync();
            }

            SharingRetry.Run(() => File.Move(partial, path));
            folder.SyncDirectory("");
            return result;
        }
        catch (OperationCanceledException e) when (signals.Requested.IsCancellationRequested)
        {
            throw new NodeException(ExitCode.NotDone, $"The export was interrupted. '{path}' was not created.", e);
        }
        finally
        {
            File.Delete(partial);
        }
    }
}
