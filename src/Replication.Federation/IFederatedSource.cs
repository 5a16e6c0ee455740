using Replication.Access;

namespace Replication.Federation;

/// <summary>A database that a <see cref="FederatedReader"/> can mount. Implementations must be thread-safe.</summary>
/// <remarks>The reader asks only for declared levels, without fallbacks, and passes the source's own keys. Set
/// <c>Level</c> in every result. Honor cancellation and do not block the calling thread. Throw on failure; never
/// return an empty result instead. Range bounds are arbitrary bytes, and a key that cannot exist is absent. Set
/// <c>Omission</c> in a result that may lack keys on purpose.</remarks>
public interface IFederatedSource : IKeyValueReader
{
    /// <summary>Gets what the source can serve. It is read for every request, so it must be cheap. It may change.
    /// </summary>
    SourceCapabilities Capabilities { get; }

    /// <summary>Gets how far this copy was behind its primary at the last measurement: zero if it had caught up,
    /// <see cref="TimeSpan.MaxValue"/> if the measurement failed, and null (the default) if there is none.</summary>
    /// <remarks>It is read for every request, and affects only the order of sources. A copy that lags gets few reads,
    /// so measure in the background, or return null once a measurement is old. A source that declares
    /// <see cref="ReadLevel.BoundedStaleness"/> sets <c>Staleness</c> in the result, or throws
    /// <see cref="KeyValueStoreException"/> with <see cref="StoreError.TooStale"/> if it cannot prove the bound.
    /// </remarks>
    TimeSpan? Lag => null;

    /// <summary>Reads one page. Override it to support reverse scans, or to skip values for
    /// <see cref="RangeQuery.KeysOnly"/>. The reader never sets <see cref="RangeQuery.CountOnly"/>.</summary>
    ValueTask<KeyValuePage> ReadRangeAsync(
        RangeQuery query, ReadConsistency consistency = default, CancellationToken cancellationToken = default) =>
        query is { Reverse: false }
            ? ScanPageAsync(query.Range.From, query.Range.To, query.Limit, consistency, cancellationToken)
            : throw new NotSupportedException($"{GetType().Name} does not support reverse scans.");

    /// <summary>Looks for what would make reads fail or slow, such as a wrong key type or a missing index.</summary>
    /// <returns>Each problem with its remedy, for operators. By default, none.</returns>
    /// <exception cref="ReplicationException">The database or the table cannot be read.</exception>
    ValueTask<IReadOnlyList<string>> CheckAsync(CancellationToken cancellationToken = default) =>
        ValueTask.FromResult<IReadOnlyList<string>>([]);

    /// <summary>Gets a view that passes a caller's identity on to the database. By default, the source itself.
    /// </summary>
    IFederatedSource OnBehalfOf(Principal principal) => this;
}
