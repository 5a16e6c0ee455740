using Replication.Patterns.Transfer;

namespace Replication.Patterns.Undo;

/// <summary>Reads the history of one partition for an undo, and retries what an election interrupts.</summary>
/// <param name="store">The partition.</param>
/// <param name="onRead">Called before each read.</param>
/// <param name="stop">Interrupts the undo.</param>
internal sealed class UndoFeed(IKeyValueStore store, Action onRead, CancellationToken stop)
{
    private const int PageBytes = 1 << 20;

    private static readonly RangeQuery Probe = new(KeyRange.All) { Limit = 1, KeysOnly = true };

    public string Name => store.Name;

    /// <summary>Gets or sets the position through which all changes were read.</summary>
    public StorePosition Position { get; set; }

    /// <summary>Reads the first key linearizably, for its position.</summary>
    public async Task<KeyValuePage> ReadNowAsync() =>
        (await ReadPageAsync(Probe, ReadConsistency.Linearizable).ConfigureAwait(false))!;

    /// <summary>Finds the revision at a time; null if that is compacted.</summary>
    public async Task<long?> FindAsync(HybridTimestamp time) =>
        (await ReadPageAsync(Probe, ReadConsistency.Snapshot(time)).ConfigureAwait(false))?.Revision;

    /// <summary>Reads a page; null if its revision is compacted.</summary>
    public Task<KeyValuePage?> ReadPageAsync(RangeQuery query, ReadConsistency level) =>
        TryAsync(() => store.ReadRangeAsync(query, level, stop));

    /// <summary>Finds the oldest change that the store retains. A new store starts at 2.</summary>
    public Task<long> FindOldestAsync() => Import.RetryAsync(
        async () =>
        {
            try
            {
                await store.ReadChangesAsync(One(2), stop).ConfigureAwait(false);
                return 2;
            }
            catch (KeyValueStoreException error) when (error.Error == StoreError.Compacted)
            {
                return error.AvailableRevision;
            }
        },
        stop);

    /// <summary>Finds the time of a revision; null if that is compacted.</summary>
    public async Task<HybridTimestamp?> TimeOfAsync(long revision) =>
        (await TryAsync(() => store.ReadChangesAsync(One(revision), stop)).ConfigureAwait(false))?.Position.Timestamp;

    /// <summary>Tells whether the store's history went through a position.</summary>
    public async Task<bool> DescendsFromAsync(StorePosition position)
    {
        try
        {
            ChangeQuery next = One(position.Revision + 1) with { HistoryId = position.HistoryId };
            await TryAsync(() => store.ReadChangesAsync(next, stop)).ConfigureAwait(false);
            return true;
        }
        catch (KeyValueStoreException error)
            when (error.Error is StoreError.SessionLost or StoreError.TokenForeign or StoreError.FutureRevision)
        {
            return false;
        }
    }

    /// <summary>Reads the revisions after <see cref="Position"/>, at least through one.</summary>
    public async IAsyncEnumerable<KeyValueChange[]> ReadThroughAsync(long revision, bool withPrevious)
    {
        ChangeQuery all = new(KeyRange.All) { MaxBytes = PageBytes, IncludePrevious = withPrevious };
        for (Backoff backoff = new(); Position.Revision < revision;)
        {
            ChangeBatch batch =
                await TryAsync(() => store.ReadChangesAsync(all.ContinueAfter(Position), stop)).ConfigureAwait(false)
                ?? throw Compacted(Position.Revision + 1);
            foreach (IGrouping<long, KeyValueChange> changes in batch.Changes.GroupBy(change => change.Revision))
            {
                yield return [.. changes];
            }

            if (batch.Revision == Position.Revision)
            {
                // The serving node is behind.
                await backoff.DelayAsync(stop).ConfigureAwait(false);
            }

            Position = batch.Position;
        }
    }

    /// <summary>Renews the holds while the undo reads elsewhere.</summary>
    public void Renew() => onRead();

    public KeyValueStoreException Compacted(long revision) => new(
        StoreError.Compacted,
        $"Store '{Name}' compacted revision {revision} before the undo had read it. Repeat it, with --backups.");

    // Only the position is wanted, so the range has next to no keys.
    private static ChangeQuery One(long revision) =>
        new(new KeyRange(new byte[] { 0xFF, 0xFF, 0xFF }, default)) { FromRevision = revision, MaxBytes = 1 };

    private Task<T?> TryAsync<T>(Func<ValueTask<T>> read)
        where T : class
    {
        onRead();
        return Import.RetryAsync<T?>(
            async () =>
            {
                try
                {
                    return await read().ConfigureAwait(false);
                }
                catch (KeyValueStoreException error) when (error.Error == StoreError.Compacted)
                {
                    return null;
                }
            },
            stop);
    }
}
