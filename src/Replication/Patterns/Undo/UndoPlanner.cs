using Replication.Kv.Shell;

namespace Replication.Patterns.Undo;

/// <summary>Passes the changes of one partition, from the range's start until now, to its selection. They come from
/// backups as far as the store has discarded them. It writes nothing.</summary>
internal sealed class UndoPlanner : IDisposable
{
    private readonly UndoFeed _feed;
    private readonly UndoOptions _options;
    private BackedUpHistory? _backup;

    public UndoPlanner(UndoFeed feed, UndoOptions options, UndoLedger ledger, SpooledList<UndoUnit> units)
    {
        (_feed, _options) = (feed, options);
        Selection = new(options, ledger, units, TimeOfAsync);
    }

    public UndoSelection Selection { get; }

    /// <summary>Gets whether a backup's keys stood in for missing history.</summary>
    public bool IsUnproven { get; private set; }

    private UndoRange Range => _options.Range;

    /// <param name="hold">Keeps the store's history from a revision on.</param>
    public async Task RunAsync(Action<long> hold)
    {
        StorePosition now = await CheckEndAsync().ConfigureAwait(false);
        long oldest = await _feed.FindOldestAsync().ConfigureAwait(false);

        // The revision through which nothing is left to read; null while that is not known.
        long? known = await FindStartAsync(oldest, now).ConfigureAwait(false);
        hold(Math.Min(now.Revision, Math.Max(known ?? 0, oldest)));
        while (!(known + 1 >= oldest))
        {
            known = await ReadBackupAsync(known).ConfigureAwait(false)
                ?? await BridgeAsync(known, Math.Min(oldest, now.Revision)).ConfigureAwait(false);
        }

        _feed.Position = now with { Revision = known!.Value, Timestamp = default };
        await foreach (KeyValueChange[] revision in
            _feed.ReadThroughAsync(now.Revision, withPrevious: true).ConfigureAwait(false))
        {
            await Selection.AddAsync(revision).ConfigureAwait(false);
        }
    }

    public void Dispose()
    {
        _backup?.Dispose();
        _backup = null;
    }

    // A range that reached into the future would take in the undo's own writes when it is repeated.
    private async Task<StorePosition> CheckEndAsync()
    {
        if (Range.IsTime)
        {
            await _feed.FindAsync(new(Range.Last)).ConfigureAwait(false);
        }

        KeyValuePage now = await _feed.ReadNowAsync().ConfigureAwait(false);
        if (now.IsFiltered)
        {
            throw new ReplicationException(
                $"The access policy hides keys or fields of store '{_feed.Name}', so an undo could write masked values "
                + "or half a transaction. Use an identity that may read all of it.");
        }

        return Range.IsTime || Range.Last <= now.Revision ? now.Position : throw new ArgumentException(
            $"Store '{_feed.Name}' has no revision {Range.Last} yet. It is at revision {now.Revision}.");
    }

    private async Task<long?> FindStartAsync(long oldest, StorePosition now)
    {
        if (!Range.IsTime)
        {
            return Math.Max(1, Range.First - 1);
        }

        if (await _feed.FindAsync(new(Range.First - 1)).ConfigureAwait(false) is long revision)
        {
            return revision;
        }

        HybridTimestamp? time = oldest <= now.Revision ? await _feed.TimeOfAsync(oldest).ConfigureAwait(false) : null;
        return oldest <= 2 || time?.Value <= Range.First ? oldest - 1 : null;
    }

    // Returns the revision at which the backup ends; null if none has the next change.
    private async Task<long?> ReadBackupAsync(long? known)
    {
        BackedUpHistory? backup = _options.Backups is null ? null : await BackedUpHistory.OpenAsync(
            _options.Backups, _feed,
            end => known is null ? end.Timestamp.Value >= Range.First : end.Revision > known,
            start => start.OldestRevision <= (known ?? 1) || (known is null && start.OldestTimestamp < Range.First))
            .ConfigureAwait(false);
        if (backup is null)
        {
            return null;
        }

        Dispose();
        _backup = backup;
        foreach (KeyValueChange[] revision in
            backup.ReadAfter(mark => mark.Revision <= known || Range.StartsAfter(mark.Revision, mark.Timestamp)))
        {
            _feed.Renew();
            await Selection.AddAsync(revision).ConfigureAwait(false);
        }

        return backup.End.Revision;
    }

    // Compares the last backup before a gap in the history with the store after it. That shows which keys are gone,
    // but neither when they were deleted nor whether they were written first.
    private async Task<long> BridgeAsync(long? known, long after)
    {
        string gap = $"Store '{_feed.Name}' has discarded its history before revision {after}"
            + (await _feed.TimeOfAsync(after).ConfigureAwait(false) is { } time ? $" ({time.ToUtcText()})" : "");
        if (_options.Backups is null)
        {
            throw new KeyValueStoreException(StoreError.Compacted, $"{gap}. Add --backups LOCATION.");
        }

        _backup ??= await BackedUpHistory.OpenAsync(
            _options.Backups, _feed, end => Range.StartsAfter(end.Revision, end.Timestamp), _ => true)
            .ConfigureAwait(false);
        if (_backup is null || !_options.AllowUnproven)
        {
            throw new KeyValueStoreException(StoreError.Compacted, _backup is null
                ? $"{gap}, and the location has no backup of it that reaches back to the range. Check the "
                    + "location with 'replication backup list'."
                : $"{gap}, and no backup has all changes after revision {known ?? _backup.End.Revision}. So nothing "
                    + "shows what was deleted when, or has changed since. To compare the store with its backup of "
                    + $"{_backup.End.Timestamp.ToUtcText()} instead, add --allow-unproven --dry-run.");
        }

        IsUnproven = true;
        bool isInRange = !Range.EndsBefore(_backup.End.Revision + 1, _backup.End.Timestamp);
        await foreach (KeyValueChange change in CompareAsync(_backup, after).ConfigureAwait(false))
        {
            if (isInRange && change.IsDelete)
            {
                await Selection.SelectAsync([change], isNamed: false).ConfigureAwait(false);
            }
            else
            {
                Selection.Follow([change]);
            }
        }

        return after;
    }

    private async IAsyncEnumerable<KeyValueChange> CompareAsync(BackedUpHistory backup, long revision)
    {
        using IEnumerator<KeyValueItem> old = backup.Items.GetEnumerator();
        bool hasOld = old.MoveNext();
        for (RangeQuery? query = new(KeyRange.All) { KeysOnly = true }; query is not null;)
        {
            KeyValuePage page = await _feed.ReadPageAsync(query, ReadConsistency.Snapshot(revision))
                .ConfigureAwait(false) ?? throw _feed.Compacted(revision);
            foreach (KeyValueItem item in page.Items)
            {
                for (; hasOld && old.Current.Key.Span.SequenceCompareTo(item.Key.Span) <= 0; hasOld = old.MoveNext())
                {
                    if (!old.Current.Key.Span.SequenceEqual(item.Key.Span))
                    {
                        yield return DeleteOf(old.Current);
                    }
                }

                if (item.ModRevision > backup.End.Revision)
                {
                    yield return new() { Item = item };
                }
            }

            query = page.HasMore ? query.ContinueAfter(page.Items[^1].Key) : null;
        }

        for (; hasOld; hasOld = old.MoveNext())
        {
            yield return DeleteOf(old.Current);
        }

        KeyValueChange DeleteOf(KeyValueItem item) => new()
        {
            IsDelete = true,
            Item = new() { Key = item.Key, ModRevision = revision },
            Previous = item,
            Timestamp = backup.End.Timestamp,
        };
    }

    private async Task<HybridTimestamp?> TimeOfAsync(long revision) =>
        _backup?.TimeOf(revision) ?? await _feed.TimeOfAsync(revision).ConfigureAwait(false);
}
