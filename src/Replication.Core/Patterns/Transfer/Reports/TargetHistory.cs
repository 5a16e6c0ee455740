using System.Runtime.InteropServices;
using Replication.Kv.History;
using Replication.Patterns.Queues;

namespace Replication.Patterns.Transfer;

/// <summary>Follows what a store has done to the keys of a report since the cut.</summary>
/// <remarks>It reads the change feed, because the keys alone do not show that one was created and deleted again.
/// </remarks>
internal sealed class TargetHistory(IKeyValueStore store, StagedReport report, ReportImport import)
{
    private const int MaxConcurrentReads = 32;
    private const int PageBytes = 1 << 20;
    private static readonly TimeSpan HoldTime = TimeSpan.FromDays(1);

    private readonly Dictionary<UInt128, TargetKey> _keys = [];
    private long _feedStart;
    private bool _hasGap;

    /// <summary>Gets the position through which all changes are known.</summary>
    public StorePosition Position { get; private set; }

    /// <summary>Gets the last revision that cannot be from an import of this file.</summary>
    public long BeforeExport { get; private set; }

    public TargetKey this[ReadOnlyMemory<byte> key] => Find(key.Span)!;

    public TargetKey? Find(ReadOnlySpan<byte> key) => _keys.GetValueOrDefault(ReportKeys.IdOf(key));

    /// <summary>Reads the state of the keys, and their changes since the cut.</summary>
    public async Task LoadAsync(IEnumerable<LostChange> changes, CancellationToken stop)
    {
        ReadOnlyMemory<byte> anyKey = changes.First().Key;
        StorePosition start = (await ReadAsync(anyKey, stop).ConfigureAwait(false)).Position;
        long cut = await FindCutAsync(start, stop).ConfigureAwait(false);
        _feedStart = await FindRetainedAsync(cut + 1, stop).ConfigureAwait(false);
        _hasGap = _feedStart > cut + 1;
        if (_hasGap)
        {
            import.RequireConsent(report, $"needs the history of store '{store.Name}' from revision {cut + 1}, but it "
                + $"starts at {_feedStart}. If another cluster took over in that failover, switch over to it, and "
                + "import there. Here, a key that was deleted in between would come back");
        }

        ParallelOptions parallel = new() { MaxDegreeOfParallelism = MaxConcurrentReads, CancellationToken = stop };
        await Parallel.ForEachAsync(Register(changes), parallel, async (each, token) =>
        {
            KeyValueReadResult read = await ReadAsync(each.Key, token).ConfigureAwait(false);
            each.Target.Set(read.Found, read.ModRevision, read.LeaseId);
            if (read.Found && read.ModRevision > cut && read.ModRevision < _feedStart)
            {
                each.Target.Observe(TargetChange.Of(read), existedBefore: true);
            }
        }).ConfigureAwait(false);
        Position = start with { Revision = _feedStart - 1, Timestamp = default };
        await CatchUpAsync(anyKey, stop).ConfigureAwait(false);
    }

    /// <summary>Reads the changes up to now.</summary>
    public async Task CatchUpAsync(ReadOnlyMemory<byte> anyKey, CancellationToken stop) =>
        await ReadThroughAsync((await ReadAsync(anyKey, stop).ConfigureAwait(false)).Position.Revision, own: 0, stop)
            .ConfigureAwait(false);

    /// <summary>Reads the changes that others made before a transaction of the import.</summary>
    /// <param name="result">The result of the transaction.</param>
    /// <param name="isOwn">Whether it changed a key, so that the result's revision is its own.</param>
    /// <param name="stop">Cancels it.</param>
    public Task AdvanceAsync(TransactionResult result, bool isOwn, CancellationToken stop)
    {
        if (isOwn && result.Revision == Position.Revision + 1)
        {
            Position = result.Position;
        }

        return ReadThroughAsync(result.Revision, isOwn ? result.Revision : 0, stop);
    }

    /// <summary>Keeps or releases the history by which a repeated import finds what this one has written.</summary>
    public async Task HoldAsync(bool isNeeded, CancellationToken stop)
    {
        // Every run of this report has the same id, and so releases the hold of an interrupted one.
        long id = ScanHolds.IdOf((long)(ulong)_keys.Keys.First() ^ (report.FirstRevision << 16));

        // After a compaction, the first retained change can be at the oldest revision that can be held.
        foreach (long revision in (long[])[Math.Max(1, _feedStart - 1), _feedStart])
        {
            try
            {
                await store.HoldHistoryAsync(id, revision, isNeeded ? HoldTime : TimeSpan.Zero, stop)
                    .ConfigureAwait(false);
                return;
            }
            catch (ReplicationException)
            {
                // If the history is compacted as a result, the next run says so.
            }
        }
    }

    private IEnumerable<(ReadOnlyMemory<byte> Key, TargetKey Target)> Register(IEnumerable<LostChange> changes)
    {
        foreach (LostChange change in changes)
        {
            TargetKey target = CollectionsMarshal.GetValueRefOrAddDefault(
                _keys, ReportKeys.IdOf(change.Key.Span), out bool isKnown) ??= new();
            target.Uses++;
            if (!isKnown && ReportKeys.StampOf(change.Key.Span) == 0)
            {
                yield return (change.Key, target);
            }
        }
    }

    /// <summary>Finds the revision after which the store's changes conflict with the report's. In a store with another
    /// history, all do.</summary>
    private async Task<long> FindCutAsync(StorePosition now, CancellationToken stop)
    {
        if (report.Summary is not { } summary)
        {
            return await GuessCutAsync(now, stop).ConfigureAwait(false);
        }

        try
        {
            await ReadFeedAsync(new(KeyRange.All)
            {
                FromRevision = summary.Cut + 1,
                HistoryId = summary.HistoryId,
                MaxBytes = 1,
            }, stop).ConfigureAwait(false);
        }
        catch (KeyValueStoreException error)
            when (error.Error is StoreError.SessionLost or StoreError.TokenForeign or StoreError.FutureRevision)
        {
            import.RequireConsent(report, $"continues a history that store '{store.Name}' does not have up to "
                + $"revision {summary.Cut}. Check the store's name and the cluster. Here, every key that the store "
                + "has would count as changed");
            return 0;
        }

        BeforeExport = summary.ExportedAt <= now.Revision ? summary.ExportedAt : 0;
        return summary.Cut;
    }

    // An export of release 0.4 does not name its cut. If it is incomplete, its first revision can lie well after the
    // cut. But the promotion began a history there.
    private async Task<long> GuessCutAsync(StorePosition now, CancellationToken stop)
    {
        long high = report.FirstRevision is > 0 and long first ? Math.Min(first - 1, now.Revision) : now.Revision;
        long low = await FindRetainedAsync(1, stop).ConfigureAwait(false) - 1;
        long history = await HistoryAfterAsync(Math.Max(low, high)).ConfigureAwait(false);
        if (HistoryIds.EpochOf(history) == 1)
        {
            // The store was never promoted, so the report is not from its history.
            return 0;
        }

        while (low < high)
        {
            long middle = low + ((high - low) / 2);
            bool isAfterCut = await HistoryAfterAsync(middle).ConfigureAwait(false) == history;
            (low, high) = isAfterCut ? (low, middle) : (middle + 1, high);
        }

        return high;

        async Task<long> HistoryAfterAsync(long revision) =>
            (await ReadFeedAsync(new(KeyRange.All) { FromRevision = revision + 1, MaxBytes = 1 }, stop)
                .ConfigureAwait(false)).Batch?.Changes is [var next, ..] ? next.Origin : now.HistoryId;
    }

    private async Task<long> FindRetainedAsync(long revision, CancellationToken stop) => Math.Max(
        revision,
        (await ReadFeedAsync(new(KeyRange.All) { FromRevision = revision, MaxBytes = 1 }, stop).ConfigureAwait(false))
            .Oldest);

    private async Task ReadThroughAsync(long revision, long own, CancellationToken stop)
    {
        for (Backoff backoff = new(); Position.Revision < revision;)
        {
            ChangeQuery query = new ChangeQuery(KeyRange.All) { MaxBytes = PageBytes }.ContinueAfter(Position);
            ChangeBatch batch = (await ReadFeedAsync(query, stop).ConfigureAwait(false)).Batch
                ?? throw new ReplicationException($"Store '{store.Name}' compacted revision {query.FromRevision} "
                    + "before the import had read it. Repeat the import.");
            foreach (IGrouping<long, KeyValueChange> changes in batch.Changes.GroupBy(change => change.Revision))
            {
                int size = changes.Count(change => !ImportedMessages.IsDerived(change.Item.Key.Span));
                foreach (KeyValueChange change in changes.Key == own ? Enumerable.Empty<KeyValueChange>() : changes)
                {
                    KeyValueItem item = change.Item;
                    if (!ReportKeys.IsIgnored(item.Key.Span, change.IsDelete) && Find(item.Key.Span) is { } key)
                    {
                        // After a gap in the history, a rewrite can hide someone's write.
                        bool existed = change.IsDelete || item.CreateRevision < item.ModRevision;
                        bool isRewrite = existed && !change.IsDelete && !_hasGap
                            && (ReportKeys.IsRewrite(item.Value.Span)
                                || ImportedMessages.IsRetry(item.Key.Span, item.Value));
                        key.Observe(TargetChange.Of(change, size) with { IsRewrite = isRewrite }, existed);
                    }
                }
            }

            if (batch.Revision == Position.Revision)
            {
                // The serving node is behind.
                await backoff.DelayAsync(stop).ConfigureAwait(false);
            }

            Position = batch.Position;
        }
    }

    /// <summary>Reads a batch, or else the oldest revision that is not compacted.</summary>
    private Task<(ChangeBatch? Batch, long Oldest)> ReadFeedAsync(ChangeQuery query, CancellationToken stop) =>
        Import.RetryAsync<(ChangeBatch?, long)>(
            async () =>
            {
                try
                {
                    return (await store.ReadChangesAsync(query, stop).ConfigureAwait(false), 0);
                }
                catch (KeyValueStoreException error) when (error.Error == StoreError.Compacted)
                {
                    return (null, error.AvailableRevision);
                }
            },
            stop);

    private Task<KeyValueReadResult> ReadAsync(ReadOnlyMemory<byte> key, CancellationToken stop) =>
        Import.RetryAsync(() => store.GetAsync(key, ReadConsistency.Linearizable, stop).AsTask(), stop);
}
