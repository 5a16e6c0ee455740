using System.Diagnostics.CodeAnalysis;
using System.Numerics;
using System.Runtime.CompilerServices;
using Replication.Kv;
using Replication.Sessions;

namespace Replication;

/// <summary>Forwards every call to another store. Derive from it to write a decorator.</summary>
public abstract class DelegatingKeyValueStore : IKeyValueStore
{
    private readonly Func<CancellationToken, ValueTask<IKeyValueStore>> _inner;

    /// <summary>Forwards to a store, without owning it.</summary>
    protected DelegatingKeyValueStore(IKeyValueStore store)
        : this((store ?? throw new ArgumentNullException(nameof(store))).Name, _ => new(store))
    {
    }

    /// <summary>Forwards to a store that is looked up for each call.</summary>
    private protected DelegatingKeyValueStore(string name, Func<CancellationToken, ValueTask<IKeyValueStore>> inner) =>
        (Name, _inner) = (name, inner);

    /// <inheritdoc/>
    public string Name { get; }

    /// <inheritdoc/>
    public virtual async ValueTask<KeyValueReadResult> GetAsync(
        ReadOnlyMemory<byte> key, ReadConsistency consistency = default,
        CancellationToken cancellationToken = default) =>
        await (await _inner(cancellationToken).ConfigureAwait(false))
            .GetAsync(key, consistency, cancellationToken).ConfigureAwait(false);

    /// <inheritdoc/>
    [SuppressMessage("Naming", "CA1716", Justification = "The parameter names match the interface.")]
    public virtual async ValueTask<KeyValuePage> ScanPageAsync(
        ReadOnlyMemory<byte> from, ReadOnlyMemory<byte> to, int limit, ReadConsistency consistency = default,
        CancellationToken cancellationToken = default) =>
        await (await _inner(cancellationToken).ConfigureAwait(false))
            .ScanPageAsync(from, to, limit, consistency, cancellationToken).ConfigureAwait(false);

    /// <inheritdoc/>
    public virtual async ValueTask<KeyValuePage> ReadRangeAsync(
        RangeQuery query, ReadConsistency consistency = default, CancellationToken cancellationToken = default) =>
        await (await _inner(cancellationToken).ConfigureAwait(false))
            .ReadRangeAsync(query, consistency, cancellationToken).ConfigureAwait(false);

    /// <inheritdoc/>
    public virtual async ValueTask<ChangeBatch> ReadChangesAsync(
        ChangeQuery query, CancellationToken cancellationToken = default) =>
        await (await _inner(cancellationToken).ConfigureAwait(false))
            .ReadChangesAsync(query, cancellationToken).ConfigureAwait(false);

    /// <inheritdoc/>
    public virtual async IAsyncEnumerable<ChangeBatch> WatchAsync(
        ChangeQuery query, [EnumeratorCancellation] CancellationToken cancellationToken = default)
    {
        IKeyValueStore inner = await _inner(cancellationToken).ConfigureAwait(false);
        await foreach (ChangeBatch batch in inner.WatchAsync(query, cancellationToken).ConfigureAwait(false))
        {
            yield return batch;
        }
    }

    /// <inheritdoc/>
    public virtual async ValueTask HoldHistoryAsync(
        long holdId, long revision, TimeSpan duration, CancellationToken cancellationToken = default) =>
        await (await _inner(cancellationToken).ConfigureAwait(false))
            .HoldHistoryAsync(holdId, revision, duration, cancellationToken).ConfigureAwait(false);

    /// <inheritdoc/>
    public virtual async ValueTask<KeyValueWriteResult> PutAsync(
        ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> value, RequestId request = default,
        CancellationToken cancellationToken = default) =>
        await (await _inner(cancellationToken).ConfigureAwait(false))
            .PutAsync(key, value, request, cancellationToken).ConfigureAwait(false);

    /// <inheritdoc/>
    public virtual async ValueTask<KeyValueWriteResult> DeleteAsync(
        ReadOnlyMemory<byte> key, RequestId request = default, CancellationToken cancellationToken = default) =>
        await (await _inner(cancellationToken).ConfigureAwait(false))
            .DeleteAsync(key, request, cancellationToken).ConfigureAwait(false);

    /// <inheritdoc/>
    public virtual async ValueTask<KeyValueWriteResult> CompareAndSetAsync(
        ReadOnlyMemory<byte> key, ReadOnlyMemory<byte>? expected, ReadOnlyMemory<byte> value,
        RequestId request = default, CancellationToken cancellationToken = default) =>
        await (await _inner(cancellationToken).ConfigureAwait(false))
            .CompareAndSetAsync(key, expected, value, request, cancellationToken).ConfigureAwait(false);

    /// <inheritdoc cref="IKeyValueStore.CompareAndSetAsync{TByte}"/>
    public ValueTask<KeyValueWriteResult> CompareAndSetAsync<TByte>(
        ReadOnlyMemory<byte> key, TByte[]? expected, ReadOnlyMemory<byte> value, RequestId request = default,
        CancellationToken cancellationToken = default)
        where TByte : struct, IBinaryInteger<byte> =>
        CompareAndSetAsync(key, KeyValueChecks.ExpectedValueOf(expected), value, request, cancellationToken);

    /// <inheritdoc/>
    public virtual async ValueTask<KeyValueWriteResult> AppendAsync(
        ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> suffix, RequestId request = default,
        CancellationToken cancellationToken = default) =>
        await (await _inner(cancellationToken).ConfigureAwait(false))
            .AppendAsync(key, suffix, request, cancellationToken).ConfigureAwait(false);

    /// <inheritdoc/>
    public virtual async ValueTask<KeyValueWriteResult> WriteAsync(
        KeyValueBatch batch, RequestId request = default, CancellationToken cancellationToken = default) =>
        await (await _inner(cancellationToken).ConfigureAwait(false))
            .WriteAsync(batch, request, cancellationToken).ConfigureAwait(false);

    /// <inheritdoc/>
    public virtual async ValueTask<KeyValueWriteResult> CommitBatchAsync(
        KeyValueBatch batch, CommitOptions options, CancellationToken cancellationToken = default) =>
        await (await _inner(cancellationToken).ConfigureAwait(false))
            .CommitBatchAsync(batch, options, cancellationToken).ConfigureAwait(false);

    /// <inheritdoc/>
    public virtual async ValueTask<TransactionResult> CommitAsync(
        KeyValueTransaction transaction, CommitOptions options = default,
        CancellationToken cancellationToken = default) =>
        await (await _inner(cancellationToken).ConfigureAwait(false))
            .CommitAsync(transaction, options, cancellationToken).ConfigureAwait(false);

    /// <inheritdoc/>
    public virtual async ValueTask<TentativeWrite> WriteTentativeAsync(
        KeyValueTransaction transaction, CancellationToken cancellationToken = default) =>
        await (await _inner(cancellationToken).ConfigureAwait(false))
            .WriteTentativeAsync(transaction, cancellationToken).ConfigureAwait(false);

    /// <inheritdoc/>
    public virtual async ValueTask<TentativeOutcome> GetOutcomeAsync(
        TentativeWrite write, CancellationToken cancellationToken = default) =>
        await (await _inner(cancellationToken).ConfigureAwait(false))
            .GetOutcomeAsync(write, cancellationToken).ConfigureAwait(false);

    /// <inheritdoc/>
    public virtual async ValueTask CompactAsync(
        long revision, CancellationToken cancellationToken = default) =>
        await (await _inner(cancellationToken).ConfigureAwait(false))
            .CompactAsync(revision, cancellationToken).ConfigureAwait(false);

    /// <inheritdoc/>
    public virtual async ValueTask<LeaseInfo> GrantLeaseAsync(
        TimeSpan ttl, CancellationToken cancellationToken = default) =>
        await (await _inner(cancellationToken).ConfigureAwait(false))
            .GrantLeaseAsync(ttl, cancellationToken).ConfigureAwait(false);

    /// <inheritdoc/>
    public virtual async ValueTask<LeaseInfo?> KeepAliveAsync(
        long leaseId, CancellationToken cancellationToken = default) =>
        await (await _inner(cancellationToken).ConfigureAwait(false))
            .KeepAliveAsync(leaseId, cancellationToken).ConfigureAwait(false);

    /// <inheritdoc/>
    public virtual async ValueTask<bool> RevokeLeaseAsync(
        long leaseId, CancellationToken cancellationToken = default) =>
        await (await _inner(cancellationToken).ConfigureAwait(false))
            .RevokeLeaseAsync(leaseId, cancellationToken).ConfigureAwait(false);

    /// <inheritdoc/>
    public virtual async ValueTask<LeaseInfo?> GetLeaseAsync(
        long leaseId, CancellationToken cancellationToken = default) =>
        await (await _inner(cancellationToken).ConfigureAwait(false))
            .GetLeaseAsync(leaseId, cancellationToken).ConfigureAwait(false);

    /// <inheritdoc/>
    public virtual async ValueTask<IReadOnlyList<LeaseSummary>> ListLeasesAsync(
        long afterId = 0, CancellationToken cancellationToken = default) =>
        await (await _inner(cancellationToken).ConfigureAwait(false))
            .ListLeasesAsync(afterId, cancellationToken).ConfigureAwait(false);

    /// <inheritdoc/>
    public virtual async ValueTask<ClientSession> OpenSessionAsync(
        TimeSpan? timeout = null, CancellationToken cancellationToken = default) =>
        await (await _inner(cancellationToken).ConfigureAwait(false))
            .OpenSessionAsync(timeout, cancellationToken).ConfigureAwait(false);

    /// <inheritdoc/>
    public virtual async ValueTask<bool> CloseSessionAsync(
        ClientSession session, CancellationToken cancellationToken = default) =>
        await (await _inner(cancellationToken).ConfigureAwait(false))
            .CloseSessionAsync(session, cancellationToken).ConfigureAwait(false);
}
