namespace Replication.Api.Optimistic;

/// <summary>One key in one state of a partition. The item is null if the key is absent.</summary>
internal sealed record ItemRead(
    byte[] Key, KeyValueItem? Item, StorePosition Position, ReadLevel Level, TimeSpan? Staleness)
{
    /// <summary>Gets whether other keys share the position. Behind a gateway, which has no node id, they may be in
    /// other sources or partitions.</summary>
    public bool SharesPosition { get; init; }

    /// <summary>Gets the level that reads other keys in the same state.</summary>
    public ReadConsistency Snapshot => ReadConsistency.Snapshot(Position.Revision, Position.HistoryId);

    /// <summary>Tells whether a commit failed because the state that it had read is no longer in the history.</summary>
    public static bool IsHistoryLost(KeyValueStoreException error) =>
        error.Error is StoreError.SessionLost or StoreError.TokenForeign or StoreError.FutureRevision;

    /// <summary>Tells whether a snapshot read failed because its state is no longer in the history.</summary>
    public static bool IsStateGone(KeyValueStoreException error) =>
        error.Error == StoreError.Compacted || IsHistoryLost(error);

    /// <summary>Reads a key with its deadline. That takes a second read if it has a lease.</summary>
    public static async Task<ItemRead> ReadAsync(
        IKeyValueStore store, byte[] key, ReadConsistency level, CancellationToken token)
    {
        KeyValueReadResult read = await store.GetAsync(key, level, token).ConfigureAwait(false);
        return read.LeaseId == 0
            ? Of(key, read)
            : Of(key, await ReadPageAsync(store, key, level, token).ConfigureAwait(false)) with
            {
                SharesPosition = read.Node != default,
            };
    }

    /// <summary>Takes the result of a get, which has the deadline only if it has the term of the lease.</summary>
    public static ItemRead Of(byte[] key, KeyValueReadResult read)
    {
        read.ThrowIfOmitted();
        KeyValueItem item = new()
        {
            Key = key,
            Value = read.Value,
            ModRevision = read.ModRevision,
            LeaseId = read.LeaseId,
            LeaseTerm = read.LeaseTerm,
            Table = read.Table,
        };
        return new(key, read.Found ? item : null, read.Position, read.Level, read.Staleness)
        {
            SharesPosition = read.Node != default,
        };
    }

    /// <summary>Reads a key that probably has a lease, usually in one read.</summary>
    public static async Task<ItemRead> ReadLeasedAsync(
        IKeyValueStore store, byte[] key, ReadConsistency level, CancellationToken token)
    {
        // A range takes a denied or omitted key for an absent one. Only a get tells them apart.
        KeyValuePage page = await ReadPageAsync(store, key, level, token).ConfigureAwait(false);
        return page is { Items: [_] } or { IsFiltered: false, Omission: null }
            ? Of(key, page)
            : await ReadAsync(store, key, level, token).ConfigureAwait(false);
    }

    /// <summary>Tells whether another read of the key found the same version.</summary>
    /// <remarks>A quorum recovery can keep another write under a revision, so the values count too.</remarks>
    public bool HasVersionOf(ItemRead other) => Position.HistoryId == other.Position.HistoryId
        && (Item, other.Item) switch
        {
            ({ } own, { } its) => own.ModRevision == its.ModRevision && own.Value.Span.SequenceEqual(its.Value.Span),
            var (own, its) => own is null && its is null,
        };

    // Only a range read has deadlines.
    private static ValueTask<KeyValuePage> ReadPageAsync(
        IKeyValueStore store, byte[] key, ReadConsistency level, CancellationToken token) =>
        store.ReadRangeAsync(new(KeyRange.Key(key)) { WithDeadlines = true }, level, token);

    private static ItemRead Of(byte[] key, KeyValuePage page) =>
        new(key, page.Items is [var found] ? found : null, page.Position, page.Level, page.Staleness)
        {
            SharesPosition = page.Node != default,
        };
}
