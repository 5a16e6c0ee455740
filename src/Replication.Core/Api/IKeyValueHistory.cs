namespace Replication;

/// <summary>Reads a store that has revisions: range queries, the change feed and watches. Thread-safe.</summary>
/// <remarks>These methods throw <see cref="ArgumentException"/> for invalid arguments,
/// <see cref="KeyValueStoreException"/> if the store refuses the request, and
/// <see cref="QuorumUnavailableException"/> if it needs a majority that cannot be reached.</remarks>
public interface IKeyValueHistory : IKeyValueReader
{
    /// <summary>Reads or counts one page of a range, from one state.</summary>
    ValueTask<KeyValuePage> ReadRangeAsync(
        RangeQuery query, ReadConsistency consistency = default, CancellationToken cancellationToken = default);

    /// <summary>Reads the next changes that the serving node has applied, without waiting for new ones.</summary>
    ValueTask<ChangeBatch> ReadChangesAsync(ChangeQuery query, CancellationToken cancellationToken = default);

    /// <summary>Streams changes in order, without gaps or duplicates, until canceled.</summary>
    /// <remarks>The watch starts with the enumeration. Its first batch has no changes and gives the starting position.
    /// A watcher that falls behind the retained history fails with <see cref="StoreError.Compacted"/>.</remarks>
    IAsyncEnumerable<ChangeBatch> WatchAsync(ChangeQuery query, CancellationToken cancellationToken = default);
}
