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
    /// <exception cref="KeyValueStoreException">IndexInvalid: the index has a duplicate, or an item that it cannot
    /// index.</exception>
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

        (IReadOnlyList<KeyValueItem> items, bool hasMore, ReadFacts facts, _) =
            await ReadAsync(query, cancellationToken).ConfigureAwait(false);
        return hasMore ? throw Duplicated() : items is [var item] ? _mapper.ItemOf(item, facts) : null;
    }

    /// <summary>Reads a page of items in the order of the index, and then of their ids. It shows one state of each
    /// partition.</summary>
    /// <param name="values">The values of the first members; none for all items.</param>
    /// <param name="range">The bounds of the next member; null for none.</param>
    /// <param name="descending">Whether the last item comes first.</param>
    /// <param name="pageSize">The most items, from 1 to 10,000. A page also ends at about 3 MiB.</param>
    /// <param name="continuationToken">That of the previous page; null or empty for the first. The range may differ
    /// from that page's, and bounds this one.</param>
    /// <param name="cancellationToken">Cancels the read.</param>
    public async Task<JsonPage<T>> GetPageAsync(
        IReadOnlyList<object?> values, IndexRange? range = null, bool descending = false, int pageSize = 100,
        string? continuationToken = null, CancellationToken cancellationToken = default) =>
        await ReadPageAsync(
            _index.QueryOf(values, range) with { Reverse = descending }, pageSize, continuationToken, cancellationToken)
            .ConfigureAwait(false);

    /// <summary>Reads a page of the items that make the index invalid: duplicates next to each other, and then items
    /// that it cannot index. Those that the type cannot read are in <see cref="JsonPage{T}.Unreadable"/>. During a
    /// build, it lists those found so far.</summary>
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
        query = string.IsNullOrEmpty(continuationToken) ? query : Continue(query, continuationToken);
        (IReadOnlyList<KeyValueItem> items, bool hasMore, ReadFacts facts, query) =
            await ReadAsync(query with { Limit = pageSize }, token).ConfigureAwait(false);
        string? next = hasMore ? TokensOf(Unbounded(query)).Encode(query.PositionOf(items[^1])) : null;
        return _mapper.PageOf(items, facts, next, listsUnreadable: query.ProblemsOnly);
    }

    // A token is not bound to the range, which a caller may compute from the clock for each page.
    private static IndexQuery Unbounded(IndexQuery query) => query with { From = null, To = null };

    // A listing ends in the index in which it began. Release 0.5 bound its tokens to the range too.
    private IndexQuery Continue(IndexQuery query, string continuationToken)
    {
        IndexQuery[] scopes = _index.Former is { } former && query with { Index = former } is var old
            && !_index.IsAlphabetical(old)
            ? [Unbounded(query), Unbounded(old), old]
            : [Unbounded(query)];
        foreach (IndexQuery scope in scopes)
        {
            try
            {
                return query with { Index = scope.Index, After = TokensOf(scope).DecodeBytes(continuationToken) };
            }
            catch (ArgumentException)
            {
                // It may be from the next scope.
            }
        }

        throw TokensOf(query).Invalid(continuationToken);
    }

    private ContinuationTokens TokensOf(IndexQuery query)
    {
        KeyRange range = (query with { After = default }).ToRange();
        return new(_view.Keys, "lookup")
        {
            Query = $"{query.Index.Id} {query.ProblemsOnly} {query.Reverse} {Convert.ToHexString(range.From.Span)} "
                + Convert.ToHexString(range.To.Span),
        };
    }

    // Also returns the query with the definition that has served it.
    private async Task<(IReadOnlyList<KeyValueItem>, bool HasMore, ReadFacts, IndexQuery)> ReadAsync(
        IndexQuery query, CancellationToken token)
    {
        PartitionedStore store = await _view.OpenDirectlyAsync(token).ConfigureAwait(false);
        int[] partitions = store.PartitionsOf(_view.Keys.After([]), _view.Consistency);
        (IndexWaits waits, IndexChoice choice) = (_view.Indexes!.Waits, _view.Indexes.Choice);
        IndexQuery sent = query;
        (IReadOnlyList<KeyValueItem> items, bool hasMore, KeyValuePage[] sources) =
            await waits.RunAsync(_index, AttemptAsync, token).ConfigureAwait(false);
        return (items, hasMore, ReadFacts.Combine(Array.ConvertAll(sources, ReadFacts.Of)), sent);

        async ValueTask<(IReadOnlyList<KeyValueItem>, bool, KeyValuePage[])> AttemptAsync()
        {
            try
            {
                IndexDefinition? chosen = !query.After.IsEmpty ? query.Index : await choice
                    .ChooseAsync(_index, query, () => Array.ConvertAll(partitions, PartitionAt), token)
                    .ConfigureAwait(false);
                sent = query with { Index = chosen ?? throw waits.Missing(store.Name, Definition) };
                return await IndexMerge.ReadAsync(partitions, sent, ReadPartitionAsync, token).ConfigureAwait(false);
            }
            catch (KeyValueStoreException error) when (error.Error == StoreError.IndexNotReady)
            {
                choice.Forget(_index);
                throw;
            }
            catch (KeyValueStoreException error) when (error.Error == StoreError.NotMergeable)
            {
                throw _view.NotMergeable();
            }
        }

        async ValueTask<KeyValuePage> ReadPartitionAsync(int at, IndexQuery part, CancellationToken stop)
        {
            try
            {
                return await PartitionAt(at).ReadIndexAsync(part, default, stop).ConfigureAwait(false);
            }
            catch (KeyValueStoreException error) when (IndexWaits.IsMissing(error))
            {
                throw query.Index.Equals(Definition)
                    ? waits.Missing(store.Partitions[at].Name, Definition)
                    : Replaced();
            }
        }

        IKeyValueStore PartitionAt(int at) => _view.Apply(store.Partitions[at]);
    }

    private ArgumentException Replaced() => new(
        $"The continuation token is from an index that {Definition} has replaced. Start again without one.");

    private KeyValueStoreException Duplicated() => new(
        StoreError.IndexInvalid,
        $"Several items have these values in unique index {Definition}. List them with GetProblemsAsync, and change "
        + "or delete all but one.")
    { IndexName = Definition.Name };
}
