using Replication.Indexing;

namespace Replication.Access.Filtering;

/// <summary>Builds the page that an index would return if the store held only what a principal may see.</summary>
/// <remarks>Hidden items lie anywhere in an index, so it reads past them, at the revision of its first read.</remarks>
internal sealed class FilteredLookup(IKeyValueStore store, StoreRights rights, IndexQuery query)
{
    private const int MaxReadItems = 1000;

    private readonly List<KeyValueItem> _items = [];
    private long _bytes;

    public async ValueTask<KeyValuePage> ReadAsync(ReadConsistency consistency, CancellationToken cancellationToken)
    {
        _ = query.ToRange();

        // A full page still looks for one more item, to tell whether the lookup continues.
        IndexQuery next = query with { Limit = Math.Min(query.Limit, int.MaxValue - 1) + 1 };
        KeyValuePage first = await store.ReadIndexAsync(next, consistency, cancellationToken).ConfigureAwait(false);
        KeyValuePage page = first;
        bool hasMore = !TryAddAll(page);
        while (!hasMore && page.HasMore)
        {
            next = next.ContinueAfter(page.Items[^1]) with { Limit = (int)Math.Min(4L * next.Limit, MaxReadItems) };
            ReadConsistency level = ReadConsistency.Snapshot(first.Revision, first.Position.HistoryId);
            page = await store.ReadIndexAsync(next, level, cancellationToken).ConfigureAwait(false);
            hasMore = !TryAddAll(page);
        }

        return first with { Items = _items, Count = _items.Count, HasMore = hasMore, IsFiltered = true };
    }

    // Returns false once a visible item does not fit.
    private bool TryAddAll(KeyValuePage page)
    {
        foreach (KeyValueItem stored in page.Items)
        {
            if (Show(stored) is not { } item)
            {
                continue;
            }

            _bytes += item.Key.Length + item.Value.Length + KeyValuePage.ItemOverheadBytes;
            if (_items.Count == query.Limit || (_bytes > KeyValuePage.MaxBytes && _items.Count > 0))
            {
                return false;
            }

            _items.Add(item);
        }

        return true;
    }

    private KeyValueItem? Show(KeyValueItem stored)
    {
        Rules.Segment segment = rights.At(stored.Key.Span);
        if (!segment.Allows(AccessRights.Read))
        {
            return null;
        }

        if (segment.Mask is null)
        {
            return stored;
        }

        // A mask withholds the whole of a value that it cannot parse, and with it the indexed members.
        KeyValueItem masked = rights.MaskItem(stored);
        byte[]? position =
            IndexEncoding.PositionOf(query.Index, masked.Key.Span, masked.Value.Span, checksUpgrades: false);
        return position is not null && position.AsSpan().SequenceEqual(query.PositionOf(stored)) ? masked : null;
    }
}
