using System.CommandLine;
using System.Text;
using Replication.Cli.Commands;
using Replication.Cli.Output;
using Replication.Cli.Settings;
using Replication.Parsing;
using Replication.Patterns.Transfer;

namespace Replication.Cli.Transfer;

/// <summary>Loads a JSON or CSV file, or exported divergence reports, into a store or a log.</summary>
internal static class ImportCommand
{
    public const int SampleBytes = 1 << 20;

    private const string Repeat = "Repeating the command finishes it without duplicates.";

    private static readonly Argument<string> Input = CommandLine.Argument(
        "FILE", "JSON Lines, JSON, CSV, a divergence report or the folder of a failback; - for standard input",
        SettingText.Path, isOptional: true);

    private static readonly Option<string> Key =
        CommandLine.Option("--key", "COLUMN", "the column or JSON field that holds the key", TransferCommand.Name);

    private static readonly Option<string> Value = CommandLine.Option(
        "--value", "COLUMN", "the column or JSON field that holds the value; . for the whole row as a JSON object",
        TransferCommand.Name);

    private static readonly Option<string> KeyPrefix =
        CommandLine.Option("--key-prefix", "TEXT", "put this before every key", text => text);

    private static readonly Option<bool> AllowDuplicates =
        CommandLine.Flag("--allow-duplicates", "if a key occurs more than once, keep its last value");

    private static readonly Option<long?> SearchFrom = CommandLine.Option<long?>(
        "--search-from", "POSITION", "search the log for an earlier run only from here (1)",
        text => StoreText.Positive(text));

    private static readonly Option<PartitionedPosition> SearchAfter = CommandLine.Option(
        "--search-after", "CURSOR", "search a partitioned log for an earlier run only after this cursor",
        text => PartitionedPosition.Parse(text.Trim().Trim('"', '.')));

    private static readonly Option<bool> DryRun = CommandLine.Flag("--dry-run", "check the file and write nothing");

    private static readonly Option<bool> AllowUnproven = CommandLine.Flag(
        "--allow-unproven", "import a divergence report that is incomplete, from 0.4, or beyond the target's history");

    private static readonly Option<string> Decisions = CommandLine.Option(
        "--decisions", "FILE", "save a report's items that need a decision here (default: beside the report)",
        SettingText.Path);

    private static readonly Option<bool> AllowFiltered = CommandLine.Flag(
        "--allow-filtered", "import a filtered export, although that erases the masked fields of existing keys");

    private static readonly Option<WriteDurability> Durability = LogOptions.ExactDurability;

    private static readonly Option<string> Format = CommandLine.Option(
        "--format", "FORMAT", "json or csv (default: detected)",
        text => IsCsvName(text) is null ? throw new FormatException("json or csv is expected") : text);

    private static readonly Option<char?> Separator = CommandLine.Option<char?>(
        "--separator", "CHARACTER", "the CSV separator, or 'tab' (default: detected)", text => text switch
        {
            "tab" or @"\t" => '\t',
            [char only] when CsvHeader.IsSeparator(only) => only,
            _ => throw new FormatException("one ASCII punctuation character or 'tab' is expected"),
        });

    private static readonly Option<int?> HeaderLine =
        CommandLine.Number("--header-line", "the line with the CSV column names (default: detected)", int.MaxValue);

    private static readonly Option<bool> NoHeader =
        CommandLine.Flag("--no-header", "the first CSV row is data; the columns are column1, column2 and so on");

    private static readonly Option<bool> NoQuotes =
        CommandLine.Flag("--no-quotes", "quotes in CSV cells are ordinary text (default: detected for tabs)");

    private static readonly Option<string> Records = CommandLine.Option(
        "--records", "FIELD", "the JSON field with the array of records; . for a map of keys (default: detected)",
        TransferCommand.Name);

    private static readonly Option<bool> KeepCase =
        CommandLine.Flag("--keep-case", "keep the letter case of CSV column names (default: lower case)");

    public static Command Create() => TransferCommand.Define(
        new Command("import", "Load a JSON or CSV file into a store or a log, or copy an etcd cluster. Safe to repeat.")
        {
            Input, Key, Value, KeyPrefix, AllowDuplicates, TransferCommand.IgnoreExpiry, SearchFrom, DryRun,
            Durability, Format, EncodingOption.Option, Separator, HeaderLine, NoHeader, NoQuotes, KeepCase, Records,
            SearchAfter, AllowUnproven, Decisions, AllowFiltered,
        }.With([.. EtcdSourceOptions.All, EtcdImportCommand.ShortenLeases, EtcdImportCommand.Abandon]),
        ChooseAsync);

    /// <summary>Adds all records of the input to an import. The format is detected if it is null.</summary>
    /// <returns>The header of a table, unless a warning has named it.</returns>
    public static async Task<CsvHeader?> ReadAsync(
        Stream input, Import import, bool? isCsv, Encoding? encoding, CsvSettings csv)
    {
        await using Stream decoded = await ImportText.OpenAsync(input, encoding, default);
        (byte[] sample, Stream whole) = await ImportText.PeekAsync(decoded, SampleBytes, default);
        await using Stream text = whole;
        if (sample.AsSpan().StartsWith("```"u8))
        {
            throw new ImportFormatException(1, "The input is a Markdown code block. Remove the lines with ```.");
        }

        bool startsAsJson = sample.AsSpan().TrimStart(" \t\r\n"u8) is [] or [(byte)'{' or (byte)'[' or (byte)'/', ..];
        if (!(isCsv ?? (csv.NoHeader || !startsAsJson)))
        {
            await JsonInput.ReadAsync(text, import);
            return null;
        }

        if (import.Options.RecordsField is not null)
        {
            throw new ArgumentException("--records applies only to JSON, but the input is CSV.");
        }

        if (isCsv is null && !csv.NoHeader && import is { IsLog: true, Options.ValueField: null })
        {
            // Plain lines of text would pass as CSV, and lose the first line as their header.
            throw new ImportFormatException(
                1, "The input is not JSON. If it is CSV with a header, add --format csv. Otherwise add --no-header.");
        }

        CsvInput table = new(sample, import, csv);
        table.Read(text);
        return table.UnreportedHeader;
    }

    public static async Task<Import> CreateAsync(ClientContext context, string name, bool isLog, ImportOptions options)
    {
        WriteDurability durability = context.Arguments.GetValue(Durability);
        if (isLog)
        {
            return context.Arguments.GetValue(PartitionOptions.Number) is null
                && await context.OpenPartitionedLogAsync(name) is { } whole
                ? new PartitionedLogImport(whole.WithDurability(durability), options)
                : new LogImport(
                    context.Client.ReplicatedLog(await context.ChooseGroupAsync(name)).WithDurability(durability),
                    options);
        }

        if (context.HasChosenPartition())
        {
            throw new ArgumentException("Each key goes to its own partition. Omit --partition and --partition-key.");
        }

        return await context.OpenWholeStoreAsync(name) is { } store
            ? new PartitionedStoreImport(store.WithDurability(durability), options)
            : new StoreImport(context.Client.KeyValueStore(name).WithDurability(durability), options);
    }

    // A spreadsheet program keeps its file open for writing.
    public static Stream Open(string path) => path == "-"
        ? Console.OpenStandardInput()
        : new FileStream(path, FileMode.Open, FileAccess.Read, FileShare.ReadWrite);

    private static Task ChooseAsync(ClientContext context, string? log)
    {
        ParseResult parsed = context.Arguments;
        bool hasFile = parsed.GetValue(Input) is not null;
        bool abandons = parsed.GetValue(EtcdImportCommand.Abandon);
        if (!hasFile && !abandons && parsed.GetValue(EtcdSourceOptions.Endpoint) is null)
        {
            throw new NodeException(ExitCode.BadSetting, "Give a FILE, or --from-etcd ENDPOINT; see --help.");
        }

        if (parsed.GetValue(Input)?.Split("://") is ["http" or "https", _])
        {
            throw new NodeException(
                ExitCode.BadSetting, "FILE cannot be a URL. To copy an etcd cluster, put --from-etcd before it.");
        }

        Option[] forFiles =
        [
            Key, Value, KeyPrefix, AllowDuplicates, TransferCommand.IgnoreExpiry, SearchFrom, Durability, Format,
            EncodingOption.Option, Separator, HeaderLine, KeepCase, TransferCommand.Log, SearchAfter,
            PartitionOptions.Number, PartitionOptions.Key, NoHeader, NoQuotes, Records, AllowUnproven, Decisions,
            AllowFiltered,
        ];
        Option[] forEtcd = [.. EtcdSourceOptions.All, EtcdImportCommand.ShortenLeases];
        bool isFolder = Directory.Exists(parsed.GetValue(Input));
        Option[] unfit = isFolder
                ? [.. forFiles.Except([Durability, AllowUnproven, Decisions]), .. forEtcd, EtcdImportCommand.Abandon]
            : hasFile ? [.. forEtcd, EtcdImportCommand.Abandon]
            : abandons ? [.. forFiles, .. forEtcd, DryRun]
            : forFiles;
        if ((Array.Find(unfit, option => parsed.GetResult(option) is { Implicit: false })?.Name
            ?? (isFolder && context.StoreName is not null ? "--store" : null)) is { } given)
        {
            string form = isFolder ? "a folder, whose divergence reports name their stores and logs"
                : hasFile ? "a FILE"
                : abandons ? "--abandon"
                : "--from-etcd";
            throw new NodeException(ExitCode.BadSetting, $"{given} cannot be combined with {form}.");
        }

        return hasFile ? RunAsync(context, log)
            : abandons ? EtcdImportCommand.AbandonAsync(context)
            : EtcdImportCommand.RunAsync(context, parsed.GetValue(DryRun));
    }

    private static async Task RunAsync(ClientContext context, string? log)
    {
        ParseResult parsed = context.Arguments;
        string path = parsed.GetRequiredValue(Input);
        using ProgressLine<ImportResult> progress = new(counts => counts.Imported == 0
            ? $"Checked {counts.Records:N0} records"
            : $"Imported or skipped {counts.Imported + counts.Skipped:N0} of {counts.Records:N0} records");
        ImportOptions options = new()
        {
            KeyField = parsed.GetValue(Key),
            ValueField = parsed.GetValue(Value),
            RecordsField = parsed.GetValue(Records),
            KeyPrefix = parsed.GetValue(KeyPrefix),
            AllowDuplicates = parsed.GetValue(AllowDuplicates),
            IgnoreExpiry = parsed.GetValue(TransferCommand.IgnoreExpiry),
            SearchFrom = parsed.GetValue(SearchFrom),
            SearchAfter = parsed.GetValue(SearchAfter),
            PartitionKey = parsed.GetValue(PartitionOptions.Key),
            DryRun = parsed.GetValue(DryRun),
            Progress = progress,
            AllowUnproven = parsed.GetValue(AllowUnproven),
            AllowFiltered = parsed.GetValue(AllowFiltered),
            OpenOutbox = name => context.Client.ReplicatedLog(name),
            OpenStore = name => context.Client.KeyValueStore(name),

            // The summary and the file of decisions replace a list of revisions.
            OnSkipped = _ => { },
        };
        string decisions = DecisionsFile.PathFor(path, parsed.GetValue(Decisions));
        await (Directory.Exists(path)
            ? ImportFolderAsync(context, path, options, progress, decisions)
            : ImportFileAsync(context, log, options, progress, decisions));
    }

    private static async Task ImportFolderAsync(
        ClientContext context, string path, ImportOptions options, ProgressLine<ImportResult> progress,
        string decisions)
    {
        using ReportFolder folder = new(context, options);
        try
        {
            await context.Client.WatchTransferAsync(
                folder.ImportAsync(path), () => progress.Latest.Records + progress.Latest.Imported);
        }
        catch (Exception) when (folder.IsWriting)
        {
            await Console.Error.WriteLineAsync($"The import stopped. {Repeat}");
            throw;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw new NodeException(ExitCode.BadSetting, $"{path}: {e.Message} Nothing was written.", e);
        }

        progress.Clear();
        await folder.FinishAsync(decisions);
    }

    private static async Task ImportFileAsync(
        ClientContext context, string? log, ImportOptions options, ProgressLine<ImportResult> progress,
        string decisions)
    {
        ParseResult parsed = context.Arguments;
        string path = parsed.GetRequiredValue(Input);
        string source = path == "-" ? "Standard input" : path;
        string name = log ?? context.StoreName ?? "kv";
        using Import import = await CreateAsync(context, name, isLog: log is not null, options);
        import.Warn = InputWarnings.Write;
        CsvSettings csv = new(
            parsed.GetValue(Separator), parsed.GetValue(HeaderLine), parsed.GetValue(KeepCase),
            parsed.GetValue(NoHeader), parsed.GetValue(NoQuotes));
        bool? isCsv = IsCsvName(parsed.GetValue(Format) ?? Path.GetExtension(path).TrimStart('.'));
        try
        {
            await using Stream input = Open(path);
            if (await ReadAsync(input, import, isCsv, parsed.GetValue(EncodingOption.Option), csv) is { } header)
            {
                progress.Clear();
                await Console.Error.WriteLineAsync(DataText.Printable(header.Description));
            }

            if (import.DivergenceReports is { IsLog: false } report && path != "-")
            {
                await ReportFolder.ExcludeNeighborsAsync(context, path, report);
            }

            await context.Client.WatchTransferAsync(
                import.CompleteAsync(default), () => progress.Latest.Records + progress.Latest.Imported);
        }
        catch (Exception e) when (import.IsWriting)
        {
            string advice = StoreImport.IsRefusedByIndex(e)
                ? "Correct or remove the refused record, and repeat the command."
                : Repeat;
            await Console.Error.WriteLineAsync(
                $"The import stopped after {import.Result.Imported:N0} confirmed records. {advice}");
            throw;
        }
        catch (ImportFormatException e) when (DecisionsFile.IsOne(path))
        {
            throw new NodeException(
                ExitCode.BadSetting,
                $"{path} lists the items that need a decision, and cannot be imported. Nothing was written.", e);
        }
        catch (Exception e) when (e is ImportFormatException or IOException or UnauthorizedAccessException)
        {
            throw new NodeException(ExitCode.BadSetting, $"{source}: {e.Message} Nothing was written.", e);
        }

        progress.Clear();
        if (import.DivergenceReports is { } reports)
        {
            if (reports.AllChanges.Any(change => reports.Events.IsExcluded(change.Key.Span)))
            {
                InputWarnings.Write("The events of some effects are in other reports of this folder, so those effects "
                    + "are left to their consumers. To bring them back with their writes, import the whole folder.");
            }

            await ReportImportText.FinishAsync(context, [new(name, reports)], decisions, orphans: []);
        }
        else
        {
            Print(context, import);
        }
    }

    private static void Print(ClientContext context, Import import)
    {
        (long records, long imported, long skipped) = import.Result;
        string done = import.Options.DryRun ? $"Would import {records - skipped:N0}" : $"Imported {imported:N0}";
        string reason = import.IsLog ? "an earlier run appended" : "have expired";
        context.Print(
            $"{done} of {records:N0} records." + (skipped == 0 ? "" : $" Skipped {skipped:N0} that {reason}."),
            new() { ["records"] = records, ["imported"] = imported, ["skipped"] = skipped });
    }

    private static bool? IsCsvName(string format) => format.ToUpperInvariant() switch
    {
        "CSV" or "TSV" => true,
        "JSON" or "JSONL" or "NDJSON" => false,
        _ => null,
    };
}
