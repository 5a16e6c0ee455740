using Replication.Access;
using Replication.Kv;

namespace Replication.Federation;

/// <summary>A database that a <see cref="FederatedReader"/> can mount. Implementations must be thread-safe.</summary>
/// <remarks>The reader asks only for declared levels, without fallbacks, and passes the source's own keys. Set
/// <c>Level</c> in every result. Honor cancellation and do not block the calling thread. Throw on failure; never
/// return an empty result instead. Range bounds are arbitrary bytes, and a key that cannot exist is absent.</remarks>
public interface IFederatedSource : IKeyValueReader
{
    /// <summary>Gets what the source can serve. It is read for every request, so it must be cheap. It may change.
    /// </summary>
    SourceCapabilities Capabilities { get; }

    /// <summary>Reads one page. Override it to support reverse scans, or to skip values for
    /// <see cref="RangeQuery.KeysOnly"/>. The reader never sets <see cref="RangeQuery.CountOnly"/>.</summary>
    ValueTask<KeyValuePage> ReadRangeAsync(
        RangeQuery query, ReadConsistency consistency = default, CancellationToken cancellationToken = default) =>
        query is { Reverse: false }
            ? ScanPageAsync(query.Range.From, query.Range.To, query.Limit, consistency, cancellationToken)
            : throw new NotSupportedException($"{GetType().Name} does not support reverse scans.");

    /// <summary>Looks for what would make reads fail or slow, such as a wrong key type or a missing index.</summary>
    /// <returns>Each problem with its remedy, for operators. By default, none.</returns>
    /// <exception cref="Errors.ReplicationException">The database or the table cannot be read.</exception>
    ValueTask<IReadOnlyList<string>> CheckAsync(CancellationToken cancellationToken = default) =>
        ValueTask.FromResult<IReadOnlyList<string>>([]);

    /// <summary>Gets a view that passes a caller's identity on to the database. By default, the source itself.
    /// </summary>
    IFederatedSource OnBehalfOf(Principal principal) => this;
}
