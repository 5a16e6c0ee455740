using Replication.Kv;
using Replication.Partitioning;
using Replication.Patterns.Collections;

namespace Replication;

/// <summary>Finds the items of a <see cref="JsonCollection{T}"/> by an index, at the collection's level and in its
/// session. Thread-safe.</summary>
/// <remarks>Until the index is complete, a lookup waits for up to 10 s, and then throws
/// <see cref="KeyValueStoreException"/> with <see cref="StoreError.IndexNotReady"/>, which is safe to retry. A value
/// of the wrong type, or the token of another lookup, throws <see cref="ArgumentException"/>.</remarks>
/// <typeparam name="T">The type of the values.</typeparam>
public sealed class JsonIndex<T>
{
    private readonly CollectionView _view;
    private readonly ItemMapper<T> _mapper;
    private readonly DeclaredIndex _index;

    internal JsonIndex(CollectionView view, ItemMapper<T> mapper, DeclaredIndex index) =>
        (_view, _mapper, _index) = (view, mapper, index);

    /// <summary>Gets the index as the store knows it.</summary>
    public IndexDefinition Definition => _index.Definition;

    /// <summary>Reads the item that has some values in a unique index. Returns null if there is none.</summary>
    /// <param name="values">One for each member. None is null, because many items may have that.</param>
    /// <param name="cancellationToken">Cancels the read.</param>
    /// <exception cref="InvalidOperationException">The index is not unique.</exception>
    /// <exception cref="KeyValueStoreException">IndexInvalid: a link or a restore has brought a duplicate.</exception>
    public async Task<JsonItem<T>?> GetAsync(
        IReadOnlyList<object?> values, CancellationToken cancellationToken = default)
    {
        if (!Definition.IsUnique)
        {
            throw new InvalidOperationException($"Index {Definition} is not unique. Call GetPageAsync.");
        }

        IndexQuery query = _index.QueryOf(values, range: null) with { Limit = 1 };
        if (values.Count < Definition.Members.Count || query.Match.Contains("null"))
        {
            throw new ArgumentException(
                $"Several items may match unless each of the {Definition.Members.Count} member(s) of index "
                + $"{Definition} has a value that is not null. Pass them, or call GetPageAsync.", nameof(values));
        }

        (IReadOnlyList<KeyValueItem> items, bool hasMore, ReadFacts facts) =
            await ReadAsync(query, cancellationToken).ConfigureAwait(false);
        return hasMore ? throw Duplicated() : items is [var item] ? _mapper.ItemOf(item, facts) : null;
    }

    /// <summary>Reads a page of items in the order of the index, and then of their ids. It shows one state of each
    /// partition.</summary>
    /// <param name="values">The values of the first members; none for all items. Null also finds missing members.
    /// </param>
    /// <param name="range">The bounds of the next member; null for none.</param>
    /// <param name="descending">Whether the last item comes first.</param>
    /// <param name="pageSize">The most items, from 1 to 10,000. A page also ends at about 3 MiB.</param>
    /// <param name="continuationToken">That of the previous page; null or empty for the first.</param>
    /// <param name="cancellationToken">Cancels the read.</param>
    public async Task<JsonPage<T>> GetPageAsync(
        IReadOnlyList<object?> values, IndexRange? range = null, bool descending = false, int pageSize = 100,
        string? continuationToken = null, CancellationToken cancellationToken = default) =>
        await ReadPageAsync(
            _index.QueryOf(values, range) with { Reverse = descending }, pageSize, continuationToken, cancellationToken)
            .ConfigureAwait(false);

    /// <summary>Reads a page of the items that make the index invalid: duplicates next to each other, and then items
    /// whose values are too large. During a build, it lists those found so far.</summary>
    /// <param name="pageSize">The most items, from 1 to 10,000.</param>
    /// <param name="continuationToken">That of the previous page; null or empty for the first.</param>
    /// <param name="cancellationToken">Cancels the read.</param>
    public Task<JsonPage<T>> GetProblemsAsync(
        int pageSize = 100, string? continuationToken = null, CancellationToken cancellationToken = default) =>
        ReadPageAsync(new(Definition) { ProblemsOnly = true }, pageSize, continuationToken, cancellationToken);

    private async Task<JsonPage<T>> ReadPageAsync(
        IndexQuery query, int pageSize, string? continuationToken, CancellationToken token)
    {
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(pageSize);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(pageSize, CollectionReader.MaxPageSize);
        KeyRange range = query.ToRange();
        ContinuationTokens tokens = new(_view.Keys, "lookup")
        {
            Query = $"{Definition.Id} {query.ProblemsOnly} {query.Reverse} {Convert.ToHexString(range.From.Span)} "
                + Convert.ToHexString(range.To.Span),
        };
        byte[] after = string.IsNullOrEmpty(continuationToken) ? [] : tokens.DecodeBytes(continuationToken);
        (IReadOnlyList<KeyValueItem> items, bool hasMore, ReadFacts facts) =
            await ReadAsync(query with { Limit = pageSize, After = after }, token).ConfigureAwait(false);
        return _mapper.PageOf(items, facts, hasMore ? tokens.Encode(query.PositionOf(items[^1])) : null);
    }

    private async Task<(IReadOnlyList<KeyValueItem>, bool HasMore, ReadFacts)> ReadAsync(
        IndexQuery query, CancellationToken token)
    {
        PartitionedStore store = await _view.OpenDirectlyAsync(token).ConfigureAwait(false);
        int[] partitions = store.PartitionsOf(_view.Keys.After([]), _view.Consistency);
        IndexWaits waits = _view.Indexes!.Waits;
        (IReadOnlyList<KeyValueItem> items, bool hasMore, KeyValuePage[] sources) = await waits
            .RunAsync(_index, () => IndexMerge.ReadAsync(partitions, query, ReadPartitionAsync, token), token)
            .ConfigureAwait(false);
        return (items, hasMore, ReadFacts.Combine(Array.ConvertAll(sources, ReadFacts.Of)));

        async ValueTask<KeyValuePage> ReadPartitionAsync(int at, IndexQuery part, CancellationToken stop)
        {
            try
            {
                return await _view.Apply(store.Partitions[at]).ReadIndexAsync(part, default, stop)
                    .ConfigureAwait(false);
            }
            catch (KeyValueStoreException error) when (IndexWaits.IsMissing(error))
            {
                throw waits.Missing(store.Partitions[at].Name, Definition);
            }
            catch (KeyValueStoreException error) when (error.Error == StoreError.NotMergeable)
            {
                throw _view.NotMergeable();
            }
        }
    }

    private KeyValueStoreException Duplicated() => new(
        StoreError.IndexInvalid,
        $"Several items have these values in unique index {Definition}. List them with GetProblemsAsync, and change "
        + "or delete all but one.")
    { IndexName = Definition.Name };
}
