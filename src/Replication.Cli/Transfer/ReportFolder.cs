using Replication.Cli.Commands;
using Replication.Cli.Output;
using Replication.Patterns.Transfer;
using Replication.Primitives;
using FirstLine = Replication.Patterns.Transfer.ReportLine;

namespace Replication.Cli.Transfer;

/// <summary>Imports the divergence reports of a folder as one, so that the effect of a consumer comes back only with
/// the write that caused it, whichever store has that.</summary>
internal sealed class ReportFolder(ClientContext context, ImportOptions options) : IDisposable
{
    private readonly LostEvents _events = new();
    private readonly List<Import> _opened = [];
    private readonly List<NamedImport> _imports = [];
    private readonly List<string> _orphans = [];

    /// <summary>Gets whether the checks of all files have passed, so that records may have been written.</summary>
    public bool IsWriting => _imports.Exists(each => each.Import.IsWriting);

    /// <summary>Makes the import of a single file leave out the effects of events that the files beside it have. Their
    /// writes may need a decision, and repeating one would then make its effect twice.</summary>
    public static async Task ExcludeNeighborsAsync(ClientContext context, string path, ReportImport import)
    {
        if (!import.AllChanges.Any(change => ReportKeys.KindOf(change) == ChangeKind.InboxRecord))
        {
            return;
        }

        string own = Path.GetFullPath(path);
        foreach (string file in FilesIn(Path.GetDirectoryName(own)!).Where(file => file != own))
        {
            await InFileAsync(file, async () =>
            {
                if (await ReadFirstAsync(file) is { Change.Key.IsEmpty: false })
                {
                    await ExcludeAsync(context, file, import.Events);
                }
            });
        }
    }

    /// <summary>Checks all files, and then writes them.</summary>
    public async Task ImportAsync(string folder)
    {
        foreach (string file in FilesIn(folder))
        {
            await InFileAsync(file, () => AddAsync(file));
        }

        if (_imports.Count + _orphans.Count == 0)
        {
            throw new NodeException(
                ExitCode.BadSetting,
                $"{folder} has no divergence reports. Give the --output of 'standby failback', or a file. If the "
                + "failback lost no write, there is nothing to import.");
        }

        await ReportImport.WriteAsync([.. _imports.Select(each => each.Import)], default);
    }

    public Task FinishAsync(string decisions) => ReportImportText.FinishAsync(context, _imports, decisions, _orphans);

    public void Dispose() => _opened.ForEach(import => import.Dispose());

    private static IEnumerable<string> FilesIn(string folder) => Directory.EnumerateFiles(folder, "*.jsonl")
        .Where(file => !DecisionsFile.IsReplaceable(file)).Order(StringComparer.Ordinal);

    private static async Task InFileAsync(string file, Func<Task> work)
    {
        try
        {
            await work();
        }
        catch (Exception e) when (e is ImportFormatException or IOException or UnauthorizedAccessException)
        {
            throw new NodeException(ExitCode.BadSetting, $"{file}: {e.Message} Nothing was written.", e);
        }
        catch (ReplicationException)
        {
            await Console.Error.WriteLineAsync(DataText.Printable($"The check of {file} failed."));
            throw;
        }
    }

    private static async Task<FirstLine?> ReadFirstAsync(string file)
    {
        await using Stream input = ImportCommand.Open(file);
        return await FirstLine.ReadFirstAsync(input, default);
    }

    private static async Task<ReportImport> ReadAsync(string file, Import import)
    {
        await using Stream input = ImportCommand.Open(file);
        await ImportCommand.ReadAsync(input, import, isCsv: false, encoding: null, csv: default);
        return import.DivergenceReports!;
    }

    // Reading a report makes no call, so any store serves as its target.
    private static async Task ExcludeAsync(ClientContext context, string file, LostEvents events)
    {
        using StoreImport unused = new(context.Client.KeyValueStore("kv"), new());
        events.Exclude(await ReadAsync(file, unused));
    }

    private async Task AddAsync(string file)
    {
        FirstLine first = await ReadFirstAsync(file)
            ?? throw new ImportFormatException(1, "This is no divergence report. Move it out of the folder.");
        string name = first.Summary?.Name ?? throw new ImportFormatException(
            1, "The report does not name its store or log. Save it again with this release, or import each file by "
            + "itself with --store or --log.");
        bool isLog = first.Change.Key.IsEmpty;
        if (KeptName.IsKept(name))
        {
            _orphans.Add(file);
            await (isLog ? Task.CompletedTask : ExcludeAsync(context, file, _events));
            return;
        }

        Import import = await ImportCommand.CreateAsync(context, name, isLog, options);
        _opened.Add(import);
        ReportImport reports = await ReadAsync(file, import);
        reports.Events = _events;
        await reports.CheckAsync(default);
        _imports.Add(new(name, reports));
    }
}
