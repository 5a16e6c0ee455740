using System.Globalization;

namespace Replication.Patterns.Transfer;

/// <summary>Finds the records of an import that are counters of an active-active link, or that the link refuses.
/// </summary>
/// <remarks>A store checks both branches of a transaction, so one with only an else branch asks whether operations are
/// allowed, and writes nothing. Unlike the link's status, that needs no further right.</remarks>
internal sealed class MergedKeys(IKeyValueStore store)
{
    private static readonly ReadOnlyMemory<byte> AnyValue = "0"u8.ToArray();

    /// <summary>Reads the value of a counter; null if it is not one.</summary>
    public static long? NumberOf(StagedRecord record) =>
        long.TryParse(record.Value.Span, NumberStyles.AllowLeadingSign, CultureInfo.InvariantCulture, out long number)
            ? number
            : null;

    /// <summary>Tells whether a link may merge some keys with a prefix. This takes no log entry.</summary>
    public async Task<bool> MayExistAsync(ReadOnlyMemory<byte> prefix, CancellationToken stop)
    {
        RangeQuery query = new(KeyRange.Prefix(prefix)) { Limit = 1, KeysOnly = true };
        try
        {
            await Import.RetryAsync(
                () => store.ReadRangeAsync(query, ReadConsistency.Linearizable, stop).AsTask(), stop)
                .ConfigureAwait(false);
            return false;
        }
        catch (Exception error) when (error is ReplicationException or NotSupportedException or ArgumentException)
        {
            // Any other failure recurs when the import writes, if it matters.
            return error is AccessDeniedException or KeyValueStoreException { Error: StoreError.NotMergeable };
        }
    }

    /// <summary>Divides a batch into parts that are all counters, or have none. A key's records keep their order.
    /// </summary>
    /// <exception cref="ImportFormatException">The link refuses a record.</exception>
    public async Task<List<(StagedRecord[] Records, bool AreCounters)>> DivideAsync(
        IEnumerable<StagedRecord> batch, CancellationToken stop)
    {
        Comparer<ReadOnlyMemory<byte>> order =
            Comparer<ReadOnlyMemory<byte>>.Create((left, right) => left.Span.SequenceCompareTo(right.Span));
        List<(StagedRecord[], bool)> parts = [];
        await AddAsync([.. batch.OrderBy(record => record.Label, order)]).ConfigureAwait(false);
        return parts;

        async Task AddAsync(StagedRecord[] records)
        {
            Exception? refusal = await AskAsync(records.Select(PutOf), stop).ConfigureAwait(false);
            if (refusal is null || (records is [_] && !IsMerged(refusal)))
            {
                parts.Add((records, false));
            }
            else if (IsMerged(refusal) && await AreCountersAsync(records, stop).ConfigureAwait(false))
            {
                parts.Add((records, true));
            }
            else if (records is [var only])
            {
                throw new ImportFormatException(only.Line, "An active-active link merges the key "
                    + $"{ImportFormatException.Quote(only.Label.Span)}, so it cannot expire, a counter needs a whole "
                    + "number, and a member of a set an empty value. Correct or remove the record.", refusal);
            }
            else
            {
                await AddAsync(records[..(records.Length / 2)]).ConfigureAwait(false);
                await AddAsync(records[(records.Length / 2)..]).ConfigureAwait(false);
            }
        }
    }

    private static bool IsMerged(Exception? refusal) =>
        refusal is KeyValueStoreException { Error: StoreError.NotMergeable };

    private static TxnOperation PutOf(StagedRecord record) => TxnOperation.Put(
        record.Label, record.Value.IsEmpty ? record.Value : AnyValue,
        record.Expiry.IsNever ? null : TimeSpan.FromHours(1));

    // If their common prefix is merged, so is each key. Of those, only counters allow an increment.
    private async Task<bool> AreCountersAsync(StagedRecord[] sorted, CancellationToken stop)
    {
        ReadOnlyMemory<byte> prefix = sorted[0].Label[..sorted[0].Label.Span.CommonPrefixLength(sorted[^1].Label.Span)];
        return !prefix.IsEmpty && Array.TrueForAll(sorted, record => record.Expiry.IsNever && NumberOf(record).HasValue)
            && IsMerged(await AskAsync([TxnOperation.Put(prefix, AnyValue)], stop).ConfigureAwait(false))
            && await AskAsync(sorted.Select(record => TxnOperation.Increment(record.Label, 0)), stop)
                .ConfigureAwait(false) is null;
    }

    // Returns why the store refuses the operations; null if it allows them, or cannot have a link.
    private async Task<Exception?> AskAsync(IEnumerable<TxnOperation> operations, CancellationToken stop)
    {
        KeyValueTransaction question = new KeyValueTransaction().Else([.. operations]);
        try
        {
            await Import.RetryAsync(SendAsync, stop).ConfigureAwait(false);
            return null;
        }
        catch (Exception error) when (error is NotSupportedException or AccessDeniedException
            or KeyValueStoreException { Error: StoreError.RevisionsUnavailable })
        {
            return null;
        }
        catch (Exception error) when (IsMerged(error) || StoreImport.IsAboutSize(error))
        {
            return error;
        }

        async Task<TransactionResult> SendAsync() =>
            (await store.TryCommitAsync(question, new(), stop).ConfigureAwait(false)).EnsureCommitted();
    }
}
