using System.Runtime.CompilerServices;
using static Replication.ValueFormats;

namespace Replication;

/// <summary>Enumerates, counts, deletes and watches ranges of keys.</summary>
public static class KeyValueRangeExtensions
{
    /// <summary>Reads several keys from one state, and holds all their values in memory.</summary>
    /// <returns>The result for each key, in the same order.</returns>
    /// <inheritdoc cref="IKeyValueStore.ReadKeysAsync" path="/exception"/>
    public static ValueTask<IReadOnlyList<KeyValueReadResult>> MultiGetAsync(
        this IKeyValueStore store, IReadOnlyList<ReadOnlyMemory<byte>> keys, ReadConsistency consistency = default,
        CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(store);
        ArgumentNullException.ThrowIfNull(keys);
        return store.ReadKeysAsync(new(keys), consistency, cancellationToken);
    }

    private const int DeleteStep = 1000;

    /// <summary>Enumerates the keys that start with a prefix, in order of their bytes.</summary>
    /// <remarks>All keys come from one revision, if the store has revisions.</remarks>
    /// <exception cref="KeyValueStoreException">That revision was compacted during the enumeration.</exception>
    public static IAsyncEnumerable<KeyValueItem> EnumerateAsync(
        this IKeyValueReader reader, string prefix = "", ReadConsistency consistency = default,
        CancellationToken cancellationToken = default) =>
        reader.EnumerateAsync(new RangeQuery(KeyRange.Prefix(Encode(prefix))), consistency, cancellationToken);

    /// <summary>Enumerates the keys from <paramref name="from"/> (included) to <paramref name="to"/> (excluded; empty
    /// for no end), in order of their bytes.</summary>
    /// <inheritdoc cref="EnumerateAsync(IKeyValueReader, string, ReadConsistency, CancellationToken)"/>
    public static IAsyncEnumerable<KeyValueItem> EnumerateAsync(
        this IKeyValueReader reader, ReadOnlyMemory<byte> from, ReadOnlyMemory<byte> to,
        ReadConsistency consistency = default, CancellationToken cancellationToken = default) =>
        reader.EnumerateAsync(new RangeQuery(new KeyRange(from, to)), consistency, cancellationToken);

    /// <summary>Enumerates the whole range of a query, whose limit is the page size.</summary>
    /// <inheritdoc cref="EnumerateAsync(IKeyValueReader, string, ReadConsistency, CancellationToken)"/>
    public static async IAsyncEnumerable<KeyValueItem> EnumerateAsync(
        this IKeyValueReader reader, RangeQuery query, ReadConsistency consistency = default,
        [EnumeratorCancellation] CancellationToken cancellationToken = default)
    {
        await foreach (KeyValuePage page in
            PagesOf(reader, query, consistency, precedesWatch: false, cancellationToken).ConfigureAwait(false))
        {
            foreach (KeyValueItem item in page.Items)
            {
                cancellationToken.ThrowIfCancellationRequested();
                yield return item;
            }
        }
    }

    /// <summary>Enumerates the pages of a query. There is at least one, and a watch can continue after its position.
    /// For that, the history stays held for a minute after the last page.</summary>
    /// <inheritdoc cref="EnumerateAsync(IKeyValueReader, string, ReadConsistency, CancellationToken)"/>
    public static IAsyncEnumerable<KeyValuePage> EnumeratePagesAsync(
        this IKeyValueReader reader, RangeQuery query, ReadConsistency consistency = default,
        CancellationToken cancellationToken = default) =>
        PagesOf(reader, query, consistency, precedesWatch: true, cancellationToken);

    /// <summary>Counts the keys that start with a prefix.</summary>
    public static Task<long> CountAsync(
        this IKeyValueReader reader, string prefix = "", ReadConsistency consistency = default,
        CancellationToken cancellationToken = default) =>
        reader.CountAsync(KeyRange.Prefix(Encode(prefix)), consistency, cancellationToken);

    /// <summary>Counts the keys of a range. A store without revisions is scanned.</summary>
    public static async Task<long> CountAsync(
        this IKeyValueReader reader, KeyRange range, ReadConsistency consistency = default,
        CancellationToken cancellationToken = default) =>
        (await PagedScan.TryReadRangeAsync(reader, new(range) { CountOnly = true }, consistency, cancellationToken)
            .ConfigureAwait(false))?.Count
        ?? await reader.EnumerateAsync(new RangeQuery(range), consistency, cancellationToken)
            .LongCountAsync(cancellationToken).ConfigureAwait(false);

    /// <summary>Deletes the keys of a range in one revision, and returns their number.</summary>
    /// <exception cref="KeyValueStoreException">The range is too large for a transaction; nothing changed.</exception>
    /// <exception cref="WriteFailedException">The write was rejected, or its outcome is unknown.</exception>
    public static async Task<long> DeleteRangeAsync(
        this IKeyValueStore store, KeyRange range, CancellationToken cancellationToken = default) =>
        (await store.RunAsync(TxnOperation.DeleteRange(range), default, cancellationToken).ConfigureAwait(false))
            .Results[0].Count;

    /// <summary>Deletes a range of any size in steps of up to 1,000 keys, and returns their number.</summary>
    /// <exception cref="WriteFailedException">A step failed. Earlier steps remain; call again to finish.</exception>
    public static Task<long> DeleteInStepsAsync(
        this IKeyValueStore store, KeyRange range, CancellationToken cancellationToken = default) =>
        store.DeleteInStepsAsync(range, null, cancellationToken);

    /// <summary>Deletes a range of any size in steps, and reports the number of keys so far after each.</summary>
    /// <inheritdoc cref="DeleteInStepsAsync(IKeyValueStore, KeyRange, CancellationToken)" path="/exception"/>
    public static async Task<long> DeleteInStepsAsync(
        this IKeyValueStore store, KeyRange range, IProgress<long>? progress,
        CancellationToken cancellationToken = default) =>
        (await store.RunDeleteStepsAsync(range, default, progress, cancellationToken).ConfigureAwait(false)).Count;

    /// <summary>Deletes the keys that start with a prefix in steps of up to 1,000, and returns their number.</summary>
    /// <exception cref="ArgumentException">The prefix is empty.</exception>
    /// <exception cref="WriteFailedException">A step failed. Earlier steps remain; call again to finish.</exception>
    public static Task<long> DeletePrefixAsync(
        this IKeyValueStore store, string prefix, CancellationToken cancellationToken = default) => prefix is ""
        ? throw new ArgumentException(
            "The prefix is empty. To delete every key, call DeleteInStepsAsync(KeyRange.All).", nameof(prefix))
        : store.DeleteInStepsAsync(KeyRange.Prefix(Encode(prefix)), cancellationToken);

    /// <summary>Streams the changes of a key until canceled.</summary>
    /// <remarks>It starts at <paramref name="fromRevision"/>, or by default once the enumeration has reached the
    /// store. <see cref="IKeyValueHistory.WatchAsync"/> has more options and keeps transactions together.</remarks>
    /// <exception cref="KeyValueStoreException">The next change is compacted, or there are too many watchers.
    /// </exception>
    public static IAsyncEnumerable<KeyValueChange> WatchKeyAsync(
        this IKeyValueHistory store, string key, long fromRevision = 0,
        CancellationToken cancellationToken = default) =>
        WatchAsync(store, KeyRange.Key(Encode(key)), fromRevision, cancellationToken);

    /// <summary>Streams the changes of the keys that start with a prefix until canceled.</summary>
    /// <inheritdoc cref="WatchKeyAsync"/>
    public static IAsyncEnumerable<KeyValueChange> WatchPrefixAsync(
        this IKeyValueHistory store, string prefix, long fromRevision = 0,
        CancellationToken cancellationToken = default) =>
        WatchAsync(store, KeyRange.Prefix(Encode(prefix)), fromRevision, cancellationToken);

    internal static async Task<(long Count, TransactionResult Last)> RunDeleteStepsAsync(
        this IKeyValueStore store, KeyRange range, CommitOptions options, IProgress<long>? progress,
        CancellationToken cancellationToken)
    {
        long count = 0;
        TransactionResult step;
        do
        {
            cancellationToken.ThrowIfCancellationRequested();
            step = await store.RunAsync(TxnOperation.DeleteRange(range, DeleteStep), options, cancellationToken)
                .ConfigureAwait(false);
            count += step.Results[0].Count;
            progress?.Report(count);
        }
        while (step.Results[0].HasMore);
        return (count, step);
    }

    private static IAsyncEnumerable<KeyValuePage> PagesOf(
        IKeyValueReader reader, RangeQuery query, ReadConsistency consistency, bool precedesWatch,
        CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(reader);
        ArgumentNullException.ThrowIfNull(query);
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(query.Limit);
        return query.CountOnly
            ? throw new ArgumentException("A count-only query has no keys to enumerate. Use CountAsync.", nameof(query))
            : new PagedScan(reader, precedesWatch).ReadAsync(query, consistency, cancellationToken);
    }

    private static IAsyncEnumerable<KeyValueChange> WatchAsync(
        IKeyValueHistory store, KeyRange range, long fromRevision, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(store);
        return store.WatchAsync(new ChangeQuery(range) { FromRevision = fromRevision }, cancellationToken)
            .SelectMany(batch => batch.Changes);
    }
}
