using System.Runtime.CompilerServices;
using Replication.Kv;
using Replication.Partitioning;

namespace Replication.Patterns.Collections;

/// <summary>Lists and watches a collection's keys, from a continuation token.</summary>
internal sealed class CollectionReader(CollectionKeys keys)
{
    private const int MaxPageSize = 10_000;

    public async Task<(IReadOnlyList<KeyValueItem> Items, string? Token)> ReadPageAsync(
        int pageSize, string? token, CancellationToken cancellationToken)
    {
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(pageSize);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(pageSize, MaxPageSize);
        ContinuationTokens tokens = new(keys, "page");
        KeyRange range = keys.After(string.IsNullOrEmpty(token) ? [] : tokens.DecodeBytes(token));
        PartitionedStore store = await keys.OpenAsync(cancellationToken).ConfigureAwait(false);
        int[] partitions = store.PartitionsOf(range);

        // Twice its share usually spares a partition a second read.
        RangeQuery query = new(range) { Limit = Math.Min(pageSize, (2 * pageSize / partitions.Length) + 2) };
        KeyMerge<Cursor> merge = new(
            Array.ConvertAll(partitions, index => new Cursor(store.Partitions[index], query)), reverse: false,
            cursor => cursor.FillAsync(cancellationToken));
        List<KeyValueItem> items = [];
        long bytes = 0;
        while (items.Count < pageSize && bytes < KeyValuePage.MaxBytes
            && await merge.PeekAsync().ConfigureAwait(false) is { Current: var item })
        {
            items.Add(item);
            bytes += item.Key.Length + item.Value.Length;
            merge.Advance();
        }

        return (items, merge.IsFinished ? null : tokens.Encode(keys.IdBytesOf(items[^1].Key)));
    }

    public IAsyncEnumerable<(IReadOnlyList<KeyValueChange> Changes, string Token)> WatchAsync(
        string? token, CancellationToken cancellationToken)
    {
        ContinuationTokens tokens = new(keys, "watch");
        PartitionedPosition? after = null;
        return string.IsNullOrEmpty(token) || PartitionedPosition.TryParse(tokens.Decode(token), out after)
            ? FollowAsync(after, cancellationToken)
                .Select(batch => (batch.Changes, tokens.Encode(batch.Position.ToString())))
            : throw tokens.Invalid(token);
    }

    private async IAsyncEnumerable<PartitionedChangeBatch> FollowAsync(
        PartitionedPosition? after, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        PartitionedStore store = await keys.OpenAsync(cancellationToken).ConfigureAwait(false);
        PartitionWatch watch = new(store, new(keys.After([]))) { WaitsOutOutages = true };
        await foreach (PartitionedChangeBatch batch in watch.RunAsync(after, cancellationToken).ConfigureAwait(false))
        {
            yield return batch;
        }
    }

    // Unlike a scan's cursor, it neither reads ahead nor holds a revision: most callers want only one page.
    private sealed class Cursor(IKeyValueStore store, RangeQuery query) : IKeyCursor
    {
        private KeyValuePage? _page;
        private int _offset;

        public bool HasCurrent => _offset < _page?.Items.Count;

        public KeyValueItem Current => _page!.Items[_offset];

        public bool NeedsFill => !HasCurrent && _page?.HasMore != false;

        public void Advance() => _offset++;

        public async Task FillAsync(CancellationToken token)
        {
            RangeQuery next = _page is null ? query : query.ContinueAfter(_page.Items[^1].Key);
            (_page, _offset) = (await store.ReadRangeAsync(next, default, token).ConfigureAwait(false), 0);
        }
    }
}
