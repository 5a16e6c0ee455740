using System.Runtime.CompilerServices;
using Replication.Kv;
using Replication.Partitioning;

namespace Replication.Patterns.Collections;

/// <summary>Reads, lists and watches a collection's keys, at the level of a view.</summary>
internal sealed class CollectionReader(CollectionView view)
{
    public const int MaxPageSize = 10_000;
    private const int MaxSnapshotAttempts = 5;

    public async Task<ItemRead> ReadAsync(string id, CancellationToken token)
    {
        byte[] key = view.Keys.KeyOf(id);
        PartitionedStore store = await view.OpenDirectlyAsync(token).ConfigureAwait(false);
        return await ExplainAsync(ItemRead.ReadAsync(view.Apply(store.PartitionFor(key)), key, default, token))
            .ConfigureAwait(false);
    }

    /// <summary>Reads the items that exist, in the order of their ids' first mention.</summary>
    public async Task<(IReadOnlyList<KeyValueItem> Items, ReadFacts Facts)> ReadManyAsync(
        IEnumerable<string> ids, CancellationToken token)
    {
        ArgumentNullException.ThrowIfNull(ids);
        byte[][] keys = [.. ids.Distinct().Take(MaxPageSize + 1).Select(view.Keys.KeyOf)];
        if (keys.Length > MaxPageSize)
        {
            throw new ArgumentException($"There are more than {MaxPageSize} ids. Read them in parts.", nameof(ids));
        }

        PartitionedStore store = await view.OpenDirectlyAsync(token).ConfigureAwait(false);
        IGrouping<int, byte[]>[] groups = [.. keys.GroupBy(key => store.PartitionOf(key))];
        if (groups.Length > 1)
        {
            _ = store.PartitionsOf(KeyRange.All, view.Consistency);
        }

        ItemRead[][] reads = await ExplainAsync(PartitionCalls.EachAsync(
            groups, (group, stop) => ReadStateAsync(view.Apply(store.Partitions[group.Key]), [.. group], stop), token))
            .ConfigureAwait(false);
        Dictionary<byte[], KeyValueItem?> found =
            reads.SelectMany(each => each).ToDictionary(read => read.Key, read => read.Item);
        return (
            [.. keys.Select(key => found[key]).OfType<KeyValueItem>()],
            ReadFacts.Combine(Array.ConvertAll(reads, each => each[0].Facts)));
    }

    public Task<(IReadOnlyList<KeyValueItem> Items, ReadFacts Facts, string? Token)> ReadPageAsync(
        int pageSize, string? token, CancellationToken cancellationToken) =>
        ExplainAsync(MergePageAsync(pageSize, token, cancellationToken));

    public IAsyncEnumerable<(IReadOnlyList<KeyValueChange> Changes, string Token)> WatchAsync(
        string? token, CancellationToken cancellationToken)
    {
        ContinuationTokens tokens = new(view.Keys, "watch");
        PartitionedPosition? after = null;
        return string.IsNullOrEmpty(token) || PartitionedPosition.TryParse(tokens.Decode(token), out after)
            ? FollowAsync(after, cancellationToken)
                .Select(batch => (batch.Changes, tokens.Encode(batch.Position.ToString())))
            : throw tokens.Invalid(token);
    }

    // The first read meets the level and chooses the state. The others read that state.
    private static async ValueTask<ItemRead[]> ReadStateAsync(
        IKeyValueStore partition, byte[][] keys, CancellationToken token)
    {
        for (int attempt = 1; ; attempt++)
        {
            ItemRead first = await ItemRead.ReadAsync(partition, keys[0], default, token).ConfigureAwait(false);
            ReadConsistency level = first.SharesPosition && first.Position.Revision > 0 ? first.Snapshot : default;
            try
            {
                ItemRead[] rest = await PartitionCalls.EachAsync<byte[], ItemRead>(
                    keys[1..], (key, stop) => new(ItemRead.ReadAsync(partition, key, level, stop)), token)
                    .ConfigureAwait(false);
                return [first, .. rest];
            }
            catch (KeyValueStoreException error) when (attempt < MaxSnapshotAttempts && ItemRead.IsStateGone(error))
            {
                continue;
            }
        }
    }

    private async Task<TResult> ExplainAsync<TResult>(Task<TResult> read)
    {
        try
        {
            return await read.ConfigureAwait(false);
        }
        catch (KeyValueStoreException error) when (error.Error == StoreError.NotMergeable)
        {
            throw view.NotMergeable();
        }
    }

    private async Task<(IReadOnlyList<KeyValueItem>, ReadFacts, string?)> MergePageAsync(
        int pageSize, string? token, CancellationToken cancellationToken)
    {
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(pageSize);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(pageSize, MaxPageSize);
        ContinuationTokens tokens = new(view.Keys, "page");
        KeyRange range = view.Keys.After(string.IsNullOrEmpty(token) ? [] : tokens.DecodeBytes(token));
        PartitionedStore store = await view.OpenDirectlyAsync(cancellationToken).ConfigureAwait(false);
        int[] partitions = store.PartitionsOf(range, view.Consistency);

        // Twice its share usually spares a partition a second read.
        int limit = Math.Min(pageSize, (2 * pageSize / partitions.Length) + 2);
        RangeQuery query = new(range) { Limit = limit, WithDeadlines = true };
        Cursor[] cursors =
            Array.ConvertAll(partitions, index => new Cursor(view.Apply(store.Partitions[index]), query));
        KeyMerge<Cursor> merge = new(cursors, reverse: false, cursor => cursor.FillAsync(cancellationToken));
        List<KeyValueItem> items = [];
        long bytes = 0;
        while (items.Count < pageSize && bytes < KeyValuePage.MaxBytes
            && await merge.PeekAsync().ConfigureAwait(false) is { Current: var item })
        {
            items.Add(item);
            bytes += item.Key.Length + item.Value.Length;
            merge.Advance();
        }

        return (
            items, ReadFacts.Combine([.. cursors.SelectMany(cursor => cursor.Reads)]),
            merge.IsFinished ? null : tokens.Encode(view.Keys.IdBytesOf(items[^1].Key)));
    }

    private async IAsyncEnumerable<PartitionedChangeBatch> FollowAsync(
        PartitionedPosition? after, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        PartitionedStore store = await view.OpenDirectlyAsync(cancellationToken).ConfigureAwait(false);
        store = new(store.Name, [.. store.Partitions.Select(view.Apply)]);
        PartitionWatch watch = new(store, new(view.Keys.After([]))) { WaitsOutOutages = true };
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

        public List<ReadFacts> Reads { get; } = [];

        public bool HasCurrent => _offset < _page?.Items.Count;

        public KeyValueItem Current => _page!.Items[_offset];

        public bool NeedsFill => !HasCurrent && _page?.HasMore != false;

        public void Advance() => _offset++;

        public async Task FillAsync(CancellationToken token)
        {
            RangeQuery next = _page is null ? query : query.ContinueAfter(_page.Items[^1].Key);
            (_page, _offset) = (await store.ReadRangeAsync(next, default, token).ConfigureAwait(false), 0);
            Reads.Add(ReadFacts.Of(_page));
        }
    }
}
