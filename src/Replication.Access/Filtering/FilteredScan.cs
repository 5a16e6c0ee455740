namespace Replication.Access.Filtering;

/// <summary>Builds the page that a store would return if it held only what a principal may see.</summary>
/// <remarks>It skips hidden ranges, and a page ends by the size of its masked values.</remarks>
internal sealed class FilteredScan(IKeyValueHistory store, StoreRights rights, RangeQuery query)
{
    private readonly List<KeyValueItem> _items = [];
    private long _bytes;

    public static IEnumerable<RangeQuery> PartsOf(StoreRights rights, RangeQuery query)
    {
        // Encoded items could not be masked.
        IEnumerable<RangeQuery> parts =
            rights.ReadableParts(query.Range).Select(part => query with { Range = part, Layout = null });
        return query.Reverse ? parts.Reverse() : parts;
    }

    public async ValueTask<KeyValuePage> ReadAsync(ReadConsistency consistency, CancellationToken cancellationToken)
    {
        query.Validate();
        KeyValuePage? first = null;
        long count = 0;
        foreach (RangeQuery part in await PlanAsync().ConfigureAwait(false))
        {
            for (RangeQuery? next = part; next is not null;)
            {
                // A full page still looks for one more key, to tell whether the scan continues.
                KeyValuePage page = await ReadPartAsync(next with { Limit = Math.Max(1, query.Limit - _items.Count) })
                    .ConfigureAwait(false);
                count += page.Count;
                if (!page.Items.All(TryAdd) || (page.HasMore && _items.Count == query.Limit))
                {
                    return first! with { Items = _items, Count = _items.Count, HasMore = true };
                }

                next = page.HasMore ? next.ContinueAfter(page.Items[^1].Key) : null;
            }
        }

        return first! with { Items = _items, Count = count, HasMore = false };

        async ValueTask<RangeQuery[]> PlanAsync()
        {
            RangeQuery[] parts = [.. PartsOf(rights, query)];

            // A store refuses some levels for some ranges, such as merged ones, so the level must hold for all parts.
            // This read supplies only the position.
            if (parts.Length > 1)
            {
                (RangeQuery low, RangeQuery high) = query.Reverse ? (parts[^1], parts[0]) : (parts[0], parts[^1]);
                await ReadPartAsync(new(new KeyRange(low.Range.From, high.Range.To)) { Limit = 1, KeysOnly = true })
                    .ConfigureAwait(false);
            }

            return parts;
        }

        async ValueTask<KeyValuePage> ReadPartAsync(RangeQuery part)
        {
            ReadConsistency level = first is { Revision: > 0 }
                ? ReadConsistency.Snapshot(first.Revision, first.Position.HistoryId).Within(consistency.Scan)
                : consistency;
            KeyValuePage page = await store.ReadRangeAsync(part, level, cancellationToken).ConfigureAwait(false);
            first ??= page with { IsFiltered = true };
            return page;
        }
    }

    private bool TryAdd(KeyValueItem stored)
    {
        KeyValueItem item = rights.MaskItem(stored);
        _bytes += item.Key.Length + item.Value.Length + KeyValuePage.ItemOverheadBytes;
        if (_items.Count == query.Limit || (_bytes > KeyValuePage.MaxBytes && _items.Count > 0))
        {
            return false;
        }

        _items.Add(item);
        return true;
    }
}
