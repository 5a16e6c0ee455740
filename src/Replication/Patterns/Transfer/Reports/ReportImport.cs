using System.Buffers;
using System.Text.Json;
using Replication.Errors;

namespace Replication.Transfer;

/// <summary>Imports a file of exported divergence reports. The whole file and all targets are checked before the first
/// write. Its counts are in changes, which are the lines of the file.</summary>
internal abstract class ReportImport : IDisposable
{
    private readonly Spool _spool = new();
    private readonly ArrayBufferWriter<byte> _buffer = new();
    private readonly List<StagedReport> _reports = [];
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

    public bool IsWriting { get; private set; }

    public abstract ImportSummary Summary { get; }

    protected abstract bool IsLog { get; }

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
        Options.Progress?.Report(Result);
        List<Func<Task>> writes = [];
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
                RequireConsent(report, "does not name its history, so it may not belong to the target");
            }

            writes.Add(await PrepareAsync(report, cancellationToken).ConfigureAwait(false));
        }

        IsWriting = !Options.DryRun;
        await WriteAsync(writes, cancellationToken).ConfigureAwait(false);
        if (Result.Unresolved > 0 && Options.OnSkipped is null)
        {
            throw new ReplicationException(
                $"Items brought back: {Summary.BroughtBack}. Items that need a decision: {Summary.NeedDecision}. "
                + "Repeat the import with ImportOptions.OnSkipped to list their revisions.");
        }

        return Result;
    }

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
        Result = Result with { Unresolved = Result.Unresolved + (revision.IsUnresolved ? itemChanges : 0) };
        CountSkipped(revision.Changes);
    }

    public void Dispose() => _spool.Dispose();

    /// <summary>Checks a report against its target, and returns the step that writes it or completes its dry run.
    /// </summary>
    protected abstract Task<Func<Task>> PrepareAsync(StagedReport report, CancellationToken cancellationToken);

    protected virtual async Task WriteAsync(List<Func<Task>> writes, CancellationToken cancellationToken)
    {
        foreach (Func<Task> write in writes)
        {
            await write().ConfigureAwait(false);
        }
    }

    private void Count(ImportResult result)
    {
        if (result != Result)
        {
            Result = result;
            Options.Progress?.Report(result);
        }
    }
}
