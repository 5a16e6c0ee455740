using System.Buffers;
using System.Text.Json;

namespace Replication.Patterns.Transfer;

/// <summary>Imports a file of exported divergence reports. The whole file and all targets are checked before the first
/// write. Its counts are in changes, which are the lines of the file.</summary>
internal abstract class ReportImport : IDisposable
{
    private readonly Spool _spool = new();
    private readonly ArrayBufferWriter<byte> _buffer = new();
    private readonly List<StagedReport> _reports = [];
    private readonly List<Func<Task>> _writes = [];
    private long _lastLine;

    protected ReportImport(ImportOptions options)
    {
        if (options is not { KeyPrefix: null, AllowDuplicates: false, IgnoreExpiry: false, PartitionKey: null })
        {
            throw new ArgumentException("A divergence report is imported as it is. Omit ImportOptions.KeyPrefix, "
                + "ImportOptions.AllowDuplicates, ImportOptions.IgnoreExpiry and ImportOptions.PartitionKey.");
        }

        Options = options;
    }

    public ImportOptions Options { get; }

    public ImportResult Result { get; private set; }

    /// <summary>Gets the changes that an earlier run has written.</summary>
    public long Repeated { get; private set; }

    /// <summary>Gets the number of skipped revisions that need a decision.</summary>
    public long UnresolvedRevisions { get; private set; }

    public bool IsWriting { get; private set; }

    public abstract ImportSummary Summary { get; }

    public abstract bool IsLog { get; }

    /// <summary>Gets or sets the lost events. Imports that are written together share them.</summary>
    public LostEvents Events { get; set; } = new();

    public IEnumerable<LostChange> AllChanges =>
        _reports.SelectMany(report => report.ReadRevisions(IsLog, default)).SelectMany(revision => revision);

    /// <summary>Writes checked imports as one. They must share their <see cref="Events"/> and options.</summary>
    /// <remarks>An effect can be in another partition or store than its event. So no event leaves its outbox, and no
    /// record reaches its log, until all stores are written.</remarks>
    public static async Task WriteAsync(IReadOnlyList<ReportImport> imports, CancellationToken stop)
    {
        ReportImport[] writing = [.. imports.Where(import => !import.Options.DryRun)];
        foreach (ReportImport import in writing)
        {
            import.IsWriting = true;
            await import.HoldHistoryAsync(isNeeded: true, stop).ConfigureAwait(false);
        }

        foreach (Func<Task> write in imports.OrderBy(import => import.IsLog).SelectMany(import => import._writes))
        {
            await write().ConfigureAwait(false);
        }

        await (writing is [] ? Task.CompletedTask : writing[0].Events.Holds.ReleaseAsync(stop)).ConfigureAwait(false);
        foreach (ReportImport import in writing)
        {
            await import.HoldHistoryAsync(isNeeded: false, stop).ConfigureAwait(false);
        }
    }

    /// <exception cref="ImportFormatException">The line is invalid.</exception>
    public void Add(JsonElement json, long number)
    {
        var line = ReportLine.Parse(json, number);
        if (line.Change.Key.IsEmpty != IsLog)
        {
            throw new ImportFormatException(number, IsLog
                ? "This is the report of a store, but the target is a log. Choose a store."
                : "This is the report of a log, but the target is a store. Choose a log.");
        }

        if (_reports is not [.., var last] || line.Summary is not null || !IsOf(last))
        {
            EndReport();
            if (_reports.Find(IsOf) is { } earlier)
            {
                throw new ImportFormatException(
                    number, $"{earlier.Name} already began on line {earlier.Line}. {ReportLine.Remedy}");
            }

            _reports.Add(new(line, number, _spool));
        }

        _reports[^1].Add(line, number, _buffer);
        (_lastLine, Result) = (number, Result with { Records = Result.Records + 1 });

        bool IsOf(StagedReport report) => report.Id == line.ReportId && report.Partition == line.Partition;
    }

    /// <summary>Checks that the last report is whole.</summary>
    public void EndReport() => _reports.LastOrDefault()?.End(_lastLine);

    public async Task<ImportResult> CompleteAsync(CancellationToken cancellationToken)
    {
        await CheckAsync(cancellationToken).ConfigureAwait(false);
        await WriteAsync([this], cancellationToken).ConfigureAwait(false);
        if (Result.Unresolved > 0 && Options.OnSkipped is null)
        {
            throw new ReplicationException(
                $"Items brought back: {Summary.BroughtBack}. Items that need a decision: {Summary.NeedDecision}. "
                + "Repeat the import with ImportOptions.OnSkipped to list their revisions.");
        }

        return Result;
    }

    /// <summary>Checks each report against its target.</summary>
    public async Task CheckAsync(CancellationToken cancellationToken)
    {
        Options.Progress?.Report(Result);
        foreach (StagedReport report in _reports)
        {
            if (report.Summary is null)
            {
                RequireConsent(report, "has no checksums, as in an export of release 0.4. The file may end within a "
                    + "revision, and its keys may lack their expiry. If the report still exists, export it again");
            }
            else if (!report.Summary.IsComplete)
            {
                RequireConsent(report, "is incomplete, so it lacks writes and parts of writes");
            }
            else if (report.Summary.HistoryId == 0)
            {
                RequireConsent(report, "shares no known history with its target, as when the old primary has deleted "
                    + "and recreated the store or log. An import would merge the two, so in that case first delete "
                    + "and create it here too");
            }

            _writes.Add(await PrepareAsync(report, cancellationToken).ConfigureAwait(false));
        }
    }

    /// <summary>Keeps or releases the history by which a repeated import finds what this one has written.</summary>
    public virtual Task HoldHistoryAsync(bool isNeeded, CancellationToken stop) => Task.CompletedTask;

    /// <summary>Reads the items that need a decision, once the import has ended.</summary>
    public virtual IAsyncEnumerable<ItemDecision> ReadDecisionsAsync(CancellationToken stop) =>
        AsyncEnumerable.Empty<ItemDecision>();

    /// <summary>Fails unless the caller accepts an import that cannot be proved safe.</summary>
    public void RequireConsent(StagedReport report, string doubt)
    {
        if (!Options.AllowUnproven)
        {
            throw new ReplicationException($"{report.Name} {doubt}. Nothing was written. To import it without this "
                + "proof, use ImportOptions.AllowUnproven.");
        }
    }

    public void CountImported(long changes) =>
        Count(Options.DryRun ? Result : Result with { Imported = Result.Imported + changes });

    public void CountRepeated(long changes)
    {
        Repeated += changes;
        CountSkipped(changes);
    }

    public void CountSkipped(long changes) => Count(Result with { Skipped = Result.Skipped + changes });

    public void Skip(SkippedRevision revision, int itemChanges = 0)
    {
        Options.OnSkipped?.Invoke(revision);
        UnresolvedRevisions += revision.IsUnresolved ? 1 : 0;
        Result = Result with { Unresolved = Result.Unresolved + (revision.IsUnresolved ? itemChanges : 0) };
        CountSkipped(revision.Changes);
    }

    public void Dispose() => _spool.Dispose();

    /// <summary>Checks a report against its target, and returns the step that writes it or completes its dry run.
    /// </summary>
    protected abstract Task<Func<Task>> PrepareAsync(StagedReport report, CancellationToken cancellationToken);

    private void Count(ImportResult result)
    {
        if (result != Result)
        {
            Result = result;
            Options.Progress?.Report(result);
        }
    }
}
