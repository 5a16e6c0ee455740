using System.Text;
using Replication.Kv.History;
using Replication.Log;
using Replication.Patterns.Collections;

namespace Replication.Patterns.Transfer;

/// <summary>Appends the lost records of a log, each batch whole if it fits. A <see cref="LogImport"/> makes that safe
/// to repeat.</summary>
/// <param name="partitions">The partitions of the target, or only the target.</param>
/// <param name="options">The options.</param>
internal sealed class LogReportImport(IReadOnlyList<IReplicatedLog> partitions, ImportOptions options)
    : ReportImport(options)
{
    // More than the header that marks a batch as imported.
    private const int MarkBytes = 256;

    private long _eventsLeft;

    public override ImportSummary Summary =>
        new(Result.Records - Result.Skipped + Repeated, Repeated) { EventsLeftToStores = _eventsLeft };

    public override bool IsLog => true;

    protected override async Task<Func<Task>> PrepareAsync(StagedReport report, CancellationToken cancellationToken)
    {
        int index = PartitionOf(report, cancellationToken);
        IReplicatedLog log = partitions[index];
        long? chosen = Options.SearchFrom ?? Options.SearchAfter?.CursorOf(index).Position + 1;
        long from = await Import.RetryAsync(() => FindStartAsync(report, log, chosen, cancellationToken),
            cancellationToken).ConfigureAwait(false);
        await RunAsync(report, log, from, isCheck: true, cancellationToken).ConfigureAwait(false);
        HashSet<string> surviving =
            await new SurvivingEvents(this, report, log).FindAsync(cancellationToken).ConfigureAwait(false);
        return async () =>
        {
            await AppendEventsAsync(report, log, surviving, cancellationToken).ConfigureAwait(false);
            await RunAsync(report, log, from, isCheck: false, cancellationToken).ConfigureAwait(false);
        };
    }

    /// <summary>Adds the record's first cursor, by which an inbox knows it, so that its effect is not made twice.
    /// </summary>
    private static Dictionary<string, string>? HeadersOf(StagedReport report, LostChange change)
    {
        Dictionary<string, string> headers = change.Record.DecodeHeaders() ?? [];
        if (report.Summary is { HistoryId: not 0 and long history } && !headers.ContainsKey(OutboxEvent.IdHeader)
            && headers.TryAdd(InboxKeys.CursorHeader, $"{new LogCursor(history, change.Revision, change.Timestamp)}")
            && !ImportMark.FitsBeside(headers))
        {
            headers.Remove(InboxKeys.CursorHeader);
        }

        return headers.Count == 0 ? null : headers;
    }

    private static void Add(LogImport import, StagedReport report, List<LostChange> batch)
    {
        Dictionary<string, string>?[] headers = [.. batch.Select(change => HeadersOf(report, change))];
        long bytes = batch.Sum(change => (long)change.Record.Value.Length)
            + headers.Sum(each => each is null ? 0L : StagedRecord.EncodeHeaders(each).Length);
        if (batch.Count > 0 && batch.Count <= LogLimits.MaxBatchRecords && bytes + MarkBytes <= LogLimits.MaxBatchBytes)
        {
            import.KeepTogether(batch.Count, bytes);
        }

        foreach ((int at, LostChange change) in batch.Index())
        {
            import.Add(change.Record.Line, default, change.Record.Value.Span, default, headers[at]);
        }
    }

    // The export of a single partition names none, but the keys of its records do.
    private int PartitionOf(StagedReport report, CancellationToken stop)
    {
        if (partitions.Count == 1)
        {
            return 0;
        }

        int? index = report.Partition;
        foreach (LostChange change in report.ReadRevisions(isLog: true, stop).SelectMany(batch => batch))
        {
            if (change.Record.DecodeHeaders()?.GetValueOrDefault(PartitionedLog.KeyHeader) is { Length: > 0 } key)
            {
                int owner = PartitionKey.PartitionOf(key, partitions.Count);
                index = owner == (index ?? owner) ? owner : throw Misfit();
            }
        }

        return index < partitions.Count ? index.Value : throw Misfit();

        ImportFormatException Misfit() => new(report.Line, $"{report.Name} does not belong to one of the target's "
            + $"{partitions.Count} partitions. Import it into a single partition, or into a log like its source.");
    }

    /// <summary>Finds the position from which an earlier run may have appended.</summary>
    private async Task<long> FindStartAsync(
        StagedReport report, IReplicatedLog log, long? chosen, CancellationToken stop)
    {
        LogInfo info = await log.GetInfoAsync(ReadConsistency.Linearizable, stop).ConfigureAwait(false);
        long from = 1;
        if (report.Summary is { HistoryId: not 0 } summary)
        {
            if (HistoryIds.LineageOf(summary.HistoryId) == HistoryIds.LineageOf(info.HistoryId)
                && await IncludesAsync(log, new(summary.HistoryId, summary.Cut, default), stop).ConfigureAwait(false))
            {
                from = summary.Cut + 1;
            }
            else
            {
                RequireConsent(report, $"continues a history that log '{log.Name}' does not have up to position "
                    + $"{summary.Cut}. Check the log's name and the cluster");
            }
        }

        from = chosen ?? from;
        if (from is > 0 && from < info.FirstPosition)
        {
            RequireConsent(report, $"may already be imported: log '{log.Name}' was trimmed before position "
                + $"{info.FirstPosition}, and cannot be searched for an earlier run");
            return info.FirstPosition;
        }

        return from;
    }

    private static async Task<bool> IncludesAsync(IReplicatedLog log, LogCursor cursor, CancellationToken stop)
    {
        try
        {
            await log.ReadAfterAsync(cursor, ReadConsistency.Linearizable, stop).AnyAsync(stop).ConfigureAwait(false);
            return true;
        }
        catch (ReplicationException error)
            when (error is LogTrimmedException or KeyValueStoreException { Error: StoreError.SessionLost })
        {
            // A log checks a cursor's history before its bounds.
            return error is LogTrimmedException;
        }
    }

    // Each run stages the records again, so that only one report at a time takes memory for that.
    private async Task RunAsync(
        StagedReport report, IReplicatedLog log, long from, bool isCheck, CancellationToken stop)
    {
        Counter counter = new(this);
        using LogImport import = new(
            log, new() { SearchFrom = from, DryRun = isCheck || Options.DryRun, Progress = isCheck ? null : counter });
        foreach ((int number, List<LostChange> batch) in report.ReadRevisions(isLog: true, stop).Index())
        {
            if (number == 0)
            {
                // Two reports may have equal records.
                import.Identify(Encoding.UTF8.GetBytes($"{batch[0].Revision}:{batch[0].Timestamp.Value}"));
            }

            if (!batch.TrueForAll(SurvivingEvents.IsEvent))
            {
                Add(import, report, batch);
            }
        }

        await import.CompleteAsync(stop).ConfigureAwait(false);
        if (!isCheck)
        {
            CountRepeated(import.Result.Skipped);
        }
    }

    // These are an import of their own, because each run finds those that are still missing.
    private async Task AppendEventsAsync(
        StagedReport report, IReplicatedLog log, HashSet<string> surviving, CancellationToken stop)
    {
        LogInfo end = await Import.RetryAsync(() => log.GetInfoAsync(ReadConsistency.Linearizable, stop).AsTask(), stop)
            .ConfigureAwait(false);
        using LogImport import = new(
            log, new() { SearchFrom = end.LastPosition + 1, DryRun = Options.DryRun, Progress = new Counter(this) });
        foreach (List<LostChange> batch in
            report.ReadRevisions(isLog: true, stop).Where(each => each.TrueForAll(SurvivingEvents.IsEvent)))
        {
            List<LostChange> missing = [];
            foreach (LostChange change in batch)
            {
                // A relay may have appended an event twice.
                if (surviving.Remove(SurvivingEvents.IdOf(change)))
                {
                    missing.Add(change);
                }
            }

            Add(import, report, missing);
            if (batch.Count - missing.Count is > 0 and int left)
            {
                _eventsLeft += left;
                Skip(report.Skip(batch, SkipReason.OutboxEvents) with { Changes = left });
            }
        }

        await import.CompleteAsync(stop).ConfigureAwait(false);
    }

    private sealed class Counter(ReportImport whole) : IProgress<ImportResult>
    {
        private long _imported;

        public void Report(ImportResult value)
        {
            long added = value.Imported - _imported;
            _imported = value.Imported;
            whole.CountImported(added);
        }
    }
}
