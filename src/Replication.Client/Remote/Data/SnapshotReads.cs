namespace Replication.Grpc.Remote;

/// <summary>Reads from one state that take several calls. The first call chooses the state, and later ones read at its
/// revision.</summary>
internal static class SnapshotReads
{
    // Concurrent gets share one message and one read at the node.
    private const int MaxConcurrentGets = 64;

    public static async ValueTask<IReadOnlyList<KeyValueReadResult>> ReadKeysAsync(
        IKeyValueStore store, KeysQuery query, ReadConsistency consistency, CancellationToken token)
    {
        if (query.Keys is not [var firstKey, ..])
        {
            return [];
        }

        KeyValueReadResult first = await store.GetAsync(firstKey, consistency, token).ConfigureAwait(false);
        (List<KeyValueReadResult> results, long bytes) = ([first], first.Value.Length);
        while (results.Count < query.Keys.Count && bytes < query.MaxBytes)
        {
            ReadConsistency state = first.Revision > 0 ? At(first.Position) : throw new KeyValueStoreException(
                StoreError.RevisionsUnavailable,
                $"Store '{store.Name}' has no revisions, so it cannot read several keys from one state. Get each key.");
            var gets = query.Keys.Skip(results.Count).Take(MaxConcurrentGets)
                .Select(key => store.GetAsync(key, state, token).AsTask());
            foreach (KeyValueReadResult next in await Task.WhenAll(gets).ConfigureAwait(false))
            {
                if (bytes < query.MaxBytes)
                {
                    results.Add(next with { Level = first.Level, Staleness = first.Staleness });
                    bytes += next.Value.Length;
                }
            }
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
