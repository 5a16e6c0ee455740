using Replication.Kv;
using Replication.Log;
using Replication.Patterns.Collections;

namespace Replication.Transfer;

/// <summary>Prepares a <see cref="ReportReplay"/> for each report of a store.</summary>
/// <param name="partitions">The partitions of the target, or only the target.</param>
/// <param name="options">The options.</param>
internal sealed class StoreReportImport(IReadOnlyList<IKeyValueStore> partitions, ImportOptions options)
    : ReportImport(options)
{
    // A store and a log have separate clocks.
    private static readonly TimeSpan ClockSkew = TimeSpan.FromHours(1);

    /// <summary>Gets the report that would first write each key, in a dry run.</summary>
    public Dictionary<UInt128, StagedReport> Planned { get; } = [];

    protected override bool IsLog => false;

    protected override async Task<Func<Task>> PrepareAsync(StagedReport report, CancellationToken cancellationToken)
    {
        IEnumerable<LostChange> changes = report.ReadRevisions(isLog: false, cancellationToken)
            .SelectMany(revision => revision).Where(change => !ReportKeys.IsInternal(change.Key.Span, change.IsDelete));
        IKeyValueStore store = partitions[PartitionOf(report, changes)];
        TargetHistory? history = changes.Any() ? new(store, report, this) : null;
        await (history?.LoadAsync(changes, cancellationToken) ?? Task.CompletedTask).ConfigureAwait(false);
        HashSet<string> published = await FindPublishedAsync(report, changes, cancellationToken).ConfigureAwait(false);
        if (history is null)
        {
            return SkipAllAsync;
        }

        IndexedPrefixes indexed = await Import
            .RetryAsync(() => IndexedPrefixes.ReadAsync(store, cancellationToken), cancellationToken)
            .ConfigureAwait(false);
        return () => new ReportReplay(store, report, this, history, published, indexed)
            .RunAsync(changes.First().Key, cancellationToken);

        Task SkipAllAsync()
        {
            foreach (List<LostChange> revision in report.ReadRevisions(isLog: false, cancellationToken))
            {
                Skip(report.Skip(revision, SkipReason.Internal));
            }

            return Task.CompletedTask;
        }
    }

    // The keys decide, because the export of a single partition names none.
    private int PartitionOf(StagedReport report, IEnumerable<LostChange> changes)
    {
        int? index = null;
        foreach (LostChange change in partitions.Count == 1 ? [] : changes)
        {
            int owner = KeyOwnership.PartitionOf(change.Key.Span, partitions.Count);
            index = owner == (index ?? owner) ? owner : throw new ImportFormatException(
                change.Record.Line, $"{report.Name} has keys of several of the target's {partitions.Count} "
                + "partitions. Import it into a store with as many partitions as its source.");
        }

        return index ?? 0;
    }

    /// <summary>Finds the ids of the report's events that their logs already have. A failover cuts a store and its log
    /// at separate points, so an event can survive its write.</summary>
    private async Task<HashSet<string>> FindPublishedAsync(
        StagedReport report, IEnumerable<LostChange> changes, CancellationToken stop)
    {
        HashSet<string> wanted = [];
        Dictionary<string, long> earliest = [];
        foreach (LostChange change in changes)
        {
            if (ReportKeys.EventHeaderOf(change, OutboxEvent.IdHeader) is { } id)
            {
                string log = OutboxRows.LogOf(change.Key.Span);
                wanted.Add(id);
                earliest[log] =
                    Math.Min(change.Timestamp.UnixMilliseconds, earliest.GetValueOrDefault(log, long.MaxValue));
            }
        }

        HashSet<string> found = [];
        foreach ((string name, long time) in earliest)
        {
            if (Options.OpenOutbox is null)
            {
                RequireConsent(report, $"has events that log '{name}' may already have. To search the log, set "
                    + "ImportOptions.OpenOutbox");
                continue;
            }

            try
            {
                await Import.RetryAsync(() => SearchAsync(Options.OpenOutbox(name), time), stop).ConfigureAwait(false);
            }
            catch (Exception error) when (error is ArgumentException or Errors.ReplicationException)
            {
                RequireConsent(report, $"has events that log '{name}' may already have, and the log cannot be "
                    + $"searched: {error.Message.TrimEnd('.')}");
            }
        }

        return found;

        async Task<LogCursor> SearchAsync(IReplicatedLog log, long time)
        {
            var start = LogStart.AtUnixMilliseconds(time - (long)ClockSkew.TotalMilliseconds);
            LogCursor cursor = await log.SeekAsync(start, ReadConsistency.Linearizable, stop).ConfigureAwait(false);
            await foreach (LogRecord record in
                log.ReadAfterAsync(cursor, ReadConsistency.Linearizable, stop).ConfigureAwait(false))
            {
                if (record.Headers.TryGetValue(OutboxEvent.IdHeader, out string? id) && wanted.Contains(id))
                {
                    found.Add(id);
                }
            }

            return cursor;
        }
    }
}
