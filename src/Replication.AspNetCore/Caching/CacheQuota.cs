using System.Diagnostics;
using System.Text;

namespace Replication.Caching;

/// <summary>Keeps one partition of a cache within its share of the quota, across all instances. Thread-safe.</summary>
/// <remarks>An instance takes credit from the shared <see cref="CacheLedger"/> in small parts, and each write spends
/// some. Nothing tells it when an entry expires or is replaced, so once the ledger has no room left, it counts what the
/// store really holds. A count starts a new generation, which voids all unspent credit. Every entry that the count
/// misses was therefore paid with credit that was granted after its start.</remarks>
internal sealed class CacheQuota
{
    private const int CreditParts = 256;
    private const int DeletesPerTransaction = 64;

    // Counting a nearly full cache frees little, so it is repeated only after a pause that grows with its cost.
    private static readonly TimeSpan PausePerPage = TimeSpan.FromMilliseconds(100);

    // Without it, a quota such as long.MaxValue would soon overflow the ledger.
    private static readonly CacheSize MaxCredit = new(1024, 4 << 20);

    private readonly IKeyValueStore _store;
    private readonly byte[] _prefix;
    private readonly byte[] _key;
    private readonly KeyRange _ledgers;
    private readonly Lock _gate = new();
    private (long Generation, CacheSize Size) _credit;
    private Task<CacheSize?>? _refill;

    // Only the one running refill uses it.
    private (long Start, TimeSpan Length) _pause;

    public CacheQuota(PartitionedStore store, int partition, string prefix, KeyValueCacheOptions options)
    {
        (_store, _prefix) = (store.Partitions[partition], ValueFormats.Encode(prefix));
        _ledgers = KeyRange.Prefix(prefix + CacheLedger.Name);
        _key = Enumerable.Range(0, int.MaxValue)
            .Select(number => ValueFormats.Encode($"{prefix}{CacheLedger.Name}{number}"))
            .First(key => store.PartitionOf(key) == partition);

        // A tag in the prefix puts the whole cache into one partition.
        int shares = PartitionKey.TagOf(_prefix).IsEmpty ? store.Partitions.Count : 1;
        Limit = CacheSize.Max(new CacheSize(options.MaxEntries, options.MaxBytes) / shares, new(1, 1));
    }

    public CacheSize Limit { get; }

    /// <summary>Runs a write, if it fits as a new entry. Returns false if it does not.</summary>
    public async Task<bool> TryAddAsync(TxnOperation put, CancellationToken token)
    {
        var size = CacheSize.Of(put.Key, put.Value);
        for (Backoff backoff = new(2, 200); ; await backoff.DelayAsync(token).ConfigureAwait(false))
        {
            if (await TryTakeAsync(size, token).ConfigureAwait(false) is not { } generation)
            {
                return false;
            }

            if (await CommitAsync(CacheLedger.RequireGeneration(_key, generation), [put], token).ConfigureAwait(false))
            {
                return true;
            }

            Void(generation);
        }
    }

    /// <summary>Runs a write that replaces an entry, if its growth fits. Returns false if it does not, or if there is
    /// no entry.</summary>
    public async Task<bool> TryReplaceAsync(TxnOperation put, CancellationToken token)
    {
        for (Backoff backoff = new(2, 200); ; await backoff.DelayAsync(token).ConfigureAwait(false))
        {
            KeyValueReadResult old =
                await _store.GetAsync(put.Key, ReadConsistency.Linearizable, token).ConfigureAwait(false);
            CacheSize growth = new(0, put.Value.Length - old.Value.Length);
            long? generation = null;
            if (old.Found && growth.Bytes > 0)
            {
                generation = await TryTakeAsync(growth, token).ConfigureAwait(false);
            }

            if (!old.Found || (growth.Bytes > 0 && generation is null))
            {
                return false;
            }

            TxnCondition[] conditions =
            [
                TxnCondition.ModRevision(put.Key, TxnComparison.Equal, old.ModRevision),
                .. generation is { } paid ? CacheLedger.RequireGeneration(_key, paid) : [],
            ];
            if (await CommitAsync(conditions, [put], token).ConfigureAwait(false))
            {
                return true;
            }

            Void(generation);
        }
    }

    /// <summary>Spends credit, and returns its generation; null if the quota has no room.</summary>
    public async Task<long?> TryTakeAsync(CacheSize size, CancellationToken token)
    {
        while (true)
        {
            Task<CacheSize?> refill;
            lock (_gate)
            {
                if (_credit.Size.Covers(size))
                {
                    _credit.Size -= size;
                    return _credit.Generation;
                }

                refill = _refill = _refill is { IsCompleted: false } ? _refill : StartRefill(size);
            }

            if (await refill.WaitAsync(token).ConfigureAwait(false) is { } room && !room.Covers(size))
            {
                return null;
            }
        }
    }

    public async Task<CacheLedger> ReadLedgerAsync(ReadConsistency level, CancellationToken token)
    {
        // Unlike a get, a range read tells a client that the store has partitions.
        KeyValuePage page = await _store.ReadRangeAsync(new(_ledgers), level, token).ConfigureAwait(false);
        return page.Items.Where(item => item.Key.Span.SequenceEqual(_key)).Select(CacheLedger.Decode)
            .FirstOrDefault(CacheLedger.Initial);
    }

    private void Void(long? generation)
    {
        lock (_gate)
        {
            _credit = _credit.Generation == generation ? default : _credit;
        }
    }

    // Callers share it, so it has neither the session nor the cancellation of the first.
    private Task<CacheSize?> StartRefill(CacheSize size)
    {
        using (ExecutionContext.SuppressFlow())
        {
            return Task.Run(() => RefillAsync(size));
        }
    }

    // Returns null once there is credit for the size, and otherwise the room that is left.
    private async Task<CacheSize?> RefillAsync(CacheSize size)
    {
        bool mayCount = _pause.Length == default || Stopwatch.GetElapsedTime(_pause.Start) >= _pause.Length;
        Backoff backoff = new(2, 200);
        while (true)
        {
            CacheLedger ledger = await ReadLedgerAsync(ReadConsistency.Linearizable, default).ConfigureAwait(false);
            CacheSize room = ledger.RoomWithin(Limit);
            if (!room.Covers(size))
            {
                if (!mayCount)
                {
                    return room;
                }

                mayCount = false;
                await CountAsync().ConfigureAwait(false);
                continue;
            }

            var grant = CacheSize.Min(room, CacheSize.Max(size, CacheSize.Min(Limit / CreditParts, MaxCredit)));
            if (await TryStoreAsync(ledger with { Granted = ledger.Granted + grant }).ConfigureAwait(false) is not null)
            {
                lock (_gate)
                {
                    CacheSize unspent = _credit.Generation == ledger.Generation ? _credit.Size : default;
                    _credit = (ledger.Generation, unspent + grant);
                }

                return null;
            }

            await backoff.DelayAsync(default).ConfigureAwait(false);
        }
    }

    private async Task CountAsync()
    {
        CacheLedger start = await UpdateAsync(ledger => ledger with { Generation = Random.Shared.NextInt64() })
            .ConfigureAwait(false);
        lock (_gate)
        {
            _credit = default;
        }

        List<TagInvalidation> tags = [];
        (CacheSize found, int pages) = await ScanAsync(tags).ConfigureAwait(false);
        found -= await MergeAsync(TagInvalidation.ChooseToMerge(tags, Limit)).ConfigureAwait(false);

        // The result stays an upper bound if another instance has counted since, but not if the ledger was deleted.
        await UpdateAsync(ledger =>
            ledger.CreateRevision == start.CreateRevision ? ledger with { Released = start.Granted - found } : ledger)
            .ConfigureAwait(false);
        bool isNearlyFull = !(Limit - (Limit / 10)).Covers(found);
        _pause = isNearlyFull ? (Stopwatch.GetTimestamp(), PausePerPage * (pages - 1)) : default;
    }

    // The pages need not share a revision: an entry that changes meanwhile is paid with newer credit.
    private async Task<(CacheSize Found, int Pages)> ScanAsync(List<TagInvalidation> tags)
    {
        CacheSize found = default;
        RangeQuery query = new(KeyRange.Prefix(_prefix));
        for (int pages = 1; ; pages++)
        {
            KeyValuePage page = await _store.ReadRangeAsync(query, ReadConsistency.Linearizable).ConfigureAwait(false);
            foreach (KeyValueItem item in page.Items)
            {
                if (CacheEntry.Decode(item.Value) is { } entry && !item.Key.Span.SequenceEqual(_key))
                {
                    found += CacheSize.Of(item.Key, item.Value);
                    if (TagInvalidation.Of(item, Encoding.UTF8.GetString(item.Key.Span[_prefix.Length..]), entry)
                        is { } tag)
                    {
                        tags.Add(tag);
                    }
                }
            }

            if (!page.HasMore)
            {
                return (found, pages);
            }

            query = query.ContinueAfter(page.Items[^1].Key);
        }
    }

    // The floor is raised first, and a reader reads it last. So a reader that misses a record sees its time.
    private async Task<CacheSize> MergeAsync(TagInvalidation[] oldestFirst)
    {
        CacheSize freed = default;
        if (oldestFirst is [.., var newest])
        {
            await UpdateAsync(ledger => ledger with { TagFloor = Math.Max(ledger.TagFloor, newest.Time) })
                .ConfigureAwait(false);
        }

        // If a tag was invalidated again, its part is left to the next count.
        foreach (TagInvalidation[] part in oldestFirst.Chunk(DeletesPerTransaction))
        {
            if (await CommitAsync(
                [.. part.Select(tag => TxnCondition.ModRevision(tag.Key, TxnComparison.Equal, tag.ModRevision))],
                [.. part.Select(tag => TxnOperation.Delete(tag.Key))], default).ConfigureAwait(false))
            {
                freed = part.Aggregate(freed, (sum, tag) => sum + tag.Size);
            }
        }

        return freed;
    }

    private async Task<CacheLedger> UpdateAsync(Func<CacheLedger, CacheLedger> change)
    {
        for (Backoff backoff = new(2, 200); ; await backoff.DelayAsync(default).ConfigureAwait(false))
        {
            CacheLedger ledger = await ReadLedgerAsync(ReadConsistency.Linearizable, default).ConfigureAwait(false);
            if (await TryStoreAsync(change(ledger)).ConfigureAwait(false) is { } stored)
            {
                return stored;
            }
        }
    }

    // Returns null if the ledger has changed since it was read.
    private async Task<CacheLedger?> TryStoreAsync(CacheLedger ledger)
    {
        TransactionResult result = await _store.CommitAsync(new KeyValueTransaction()
            .If(TxnCondition.ModRevision(_key, TxnComparison.Equal, ledger.ModRevision))
            .Then(TxnOperation.Put(_key, ledger.Encode()))).ConfigureAwait(false);
        return !result.Succeeded ? null
            : ledger.ModRevision == 0 ? ledger with { CreateRevision = result.Revision }
            : ledger;
    }

    private async Task<bool> CommitAsync(
        TxnCondition[] conditions, TxnOperation[] operations, CancellationToken token) =>
        (await _store.CommitAsync(new KeyValueTransaction().If(conditions).Then(operations), default, token)
            .ConfigureAwait(false)).Succeeded;
}
