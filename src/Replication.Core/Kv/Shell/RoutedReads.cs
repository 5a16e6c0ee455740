namespace Replication.Kv.Shell;

/// <summary>The reads that <see cref="IKeyValueStore"/> lacks, for a store that may be on another node. The first call
/// chooses the state, and later ones read at its revision.</summary>
internal static class RoutedReads
{
    public static async ValueTask<IReadOnlyList<KeyValueReadResult>> MultiGetAsync(
        IKeyValueStore store, IReadOnlyList<ReadOnlyMemory<byte>> keys, KeyValueLimits limits,
        ReadConsistency consistency, CancellationToken token)
    {
        ArgumentNullException.ThrowIfNull(keys);
        for (int i = 0; i < keys.Count; i++)
        {
            KeyChecks.CheckKey(keys[i], limits, position: i);
        }

        if (keys.Count == 0)
        {
            return [];
        }

        KeyValueReadResult first = await store.GetAsync(keys[0], consistency, token).ConfigureAwait(false);
        List<KeyValueReadResult> results = [first];
        foreach (ReadOnlyMemory<byte> key in keys.Skip(1))
        {
            KeyValueReadResult next = await store.GetAsync(key, At(first.Position), token).ConfigureAwait(false);
            results.Add(next with { Level = first.Level, Staleness = first.Staleness });
        }

        return results;
    }

    public static async ValueTask<IReadOnlyList<KeyValueItem>> ScanAsync(
        IKeyValueStore store, ReadOnlyMemory<byte> from, ReadOnlyMemory<byte> to, int limit,
        ReadConsistency consistency, CancellationToken token)
    {
        KeyValuePage page = await store.ScanPageAsync(from, to, limit, consistency, token).ConfigureAwait(false);
        List<KeyValueItem> items = [.. page.Items];
        while (page.HasMore && items.Count < limit)
        {
            // A gateway's pages have no revision to share.
            consistency = page.Revision > 0 ? At(page.Position) : consistency;
            page = await store.ScanPageAsync(page.NextFrom, to, limit - items.Count, consistency, token)
                .ConfigureAwait(false);
            items.AddRange(page.Items);
        }

        return items;
    }

    private static ReadConsistency At(StorePosition position) =>
        ReadConsistency.Snapshot(position.Revision, position.HistoryId);
}
