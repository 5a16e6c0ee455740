namespace Replication.Patterns.Collections;

/// <summary>How a read was served. For several partitions, it is the weakest of them.</summary>
internal sealed record ReadFacts(ReadLevel Level, TimeSpan? Staleness, SessionToken SessionToken)
{
    public static ReadFacts Of(KeyValuePage page) => new(page.Level, page.Staleness, page.SessionToken);

    public static ReadFacts Combine(IReadOnlyCollection<ReadFacts> reads)
    {
        // Unlike a merge of tokens, a session does not fail when it is full.
        StoreSession session = new();
        foreach (StorePosition position in reads.SelectMany(read => read.SessionToken.Positions.ToArray()))
        {
            session.Observe(position);
        }

        return new(
            reads.Select(read => read.Level).DefaultIfEmpty().Max(),
            reads.Any(read => read.Staleness is null) ? null : reads.Max(read => read.Staleness) ?? TimeSpan.Zero,
            session.Token);
    }
}

/// <summary>One key in one state of a partition. The item is null if the key is absent.</summary>
internal sealed record ItemRead(
    byte[] Key, KeyValueItem? Item, StorePosition Position, ReadLevel Level, TimeSpan? Staleness)
{
    public ReadFacts Facts => new(Level, Staleness, SessionToken.At(Position));

    /// <summary>Gets whether other keys share the position. Behind a gateway, which has no node id, they may be in
    /// other sources or partitions.</summary>
    public bool SharesPosition { get; init; }

    /// <summary>Gets the level that reads other keys in the same state.</summary>
    public ReadConsistency Snapshot => ReadConsistency.Snapshot(Position.Revision, Position.HistoryId);

    /// <summary>Tells whether a snapshot read failed because its state is no longer in the history.</summary>
    public static bool IsStateGone(KeyValueStoreException error) =>
        error.Error == StoreError.Compacted || CollectionCommit.IsHistoryLost(error);

    /// <summary>Reads a key with its deadline.</summary>
    public static async Task<ItemRead> ReadAsync(
        IKeyValueStore store, byte[] key, ReadConsistency level, CancellationToken token)
    {
        KeyValueReadResult read = await store.GetAsync(key, level, token).ConfigureAwait(false);
        read.ThrowIfOmitted();
        if (read.LeaseId == 0)
        {
            KeyValueItem item = new() { Key = key, Value = read.Value, ModRevision = read.ModRevision };
            return new(key, read.Found ? item : null, read.Position, read.Level, read.Staleness)
            {
                SharesPosition = read.Node != default,
            };
        }

        // Only a range read has deadlines. It cannot come first, because it takes a denied key for an absent one.
        RangeQuery query = new(KeyRange.Key(key)) { WithDeadlines = true };
        KeyValuePage page = await store.ReadRangeAsync(query, level, token).ConfigureAwait(false);
        return new(key, page.Items is [var found] ? found : null, page.Position, page.Level, page.Staleness)
        {
            SharesPosition = read.Node != default,
        };
    }
}
