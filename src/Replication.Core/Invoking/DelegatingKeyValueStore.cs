using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;
using Replication.Invoking;
using Replication.Kv;
using Replication.Sessions;

namespace Replication;

/// <summary>Forwards every call to another store. Derive from it to write a decorator.</summary>
public abstract class DelegatingKeyValueStore : IKeyValueStore, IDurableHandle
{
    private readonly Invoker<IKeyValueStore> _invoker;

    /// <summary>Forwards to a store, without owning it.</summary>
    protected DelegatingKeyValueStore(IKeyValueStore store)
    {
        ArgumentNullException.ThrowIfNull(store);
        (Name, _invoker) = (store.Name, new DirectInvoker<IKeyValueStore>(() => store));
        Durability = DurabilityBarrier.LevelOf(store);
    }

    /// <summary>Forwards to the store that an invoker chooses for each attempt.</summary>
    private protected DelegatingKeyValueStore(string name, Invoker<IKeyValueStore> invoker) =>
        (Name, _invoker) = (name, invoker);

    /// <inheritdoc/>
    public string Name { get; }

    WriteDurability IDurableHandle.DefaultDurability => Durability;

    /// <summary>Gets the level of the writes that name none. Setting Quorum keeps that of the inner store.</summary>
    internal WriteDurability Durability { get; init => field = value == default ? field : value; }

    /// <inheritdoc/>
    public virtual ValueTask<KeyValueReadResult> GetAsync(
        ReadOnlyMemory<byte> key, ReadConsistency consistency = default,
        CancellationToken cancellationToken = default) =>
        _invoker.ReadAsync(
            (key, consistency), static (at, args, end) => at.GetAsync(args.key, args.consistency, end),
            cancellationToken);

    /// <inheritdoc/>
    [SuppressMessage("Naming", "CA1716", Justification = "The parameter names match the interface.")]
    public virtual ValueTask<KeyValuePage> ScanPageAsync(
        ReadOnlyMemory<byte> from, ReadOnlyMemory<byte> to, int limit, ReadConsistency consistency = default,
        CancellationToken cancellationToken = default) =>
        _invoker.CallAsync((at, end) => at.ScanPageAsync(from, to, limit, consistency, end), cancellationToken);

    /// <inheritdoc/>
    public virtual ValueTask<KeyValuePage> ReadRangeAsync(
        RangeQuery query, ReadConsistency consistency = default, CancellationToken cancellationToken = default) =>
        _invoker.CallAsync((at, end) => at.ReadRangeAsync(query, consistency, end), cancellationToken);

    /// <inheritdoc/>
    public virtual ValueTask<ChangeBatch> ReadChangesAsync(
        ChangeQuery query, CancellationToken cancellationToken = default) =>
        _invoker.CallAsync((at, end) => at.ReadChangesAsync(query, end), cancellationToken);

    /// <inheritdoc/>
    public virtual IAsyncEnumerable<ChangeBatch> WatchAsync(
        ChangeQuery query, CancellationToken cancellationToken = default) => _invoker.Direct is null
            ? ResumeAsync(query, cancellationToken)
            : _invoker.StreamAsync((at, end) => at.WatchAsync(query, end), waits: false, cancellationToken);

    /// <inheritdoc/>
    public virtual ValueTask HoldHistoryAsync(
        long holdId, long revision, TimeSpan duration, CancellationToken cancellationToken = default) =>
        _invoker.ExecuteAsync((at, end) => at.HoldHistoryAsync(holdId, revision, duration, end), cancellationToken);

    /// <inheritdoc/>
    public virtual ValueTask<KeyValueWriteResult> TryPutAsync(
        ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> value, RequestId request = default,
        CancellationToken cancellationToken = default) =>
        _invoker.SendAsync(
            (key: Keep(key), value: Keep(value)),
            static (at, args, id, end) => at.TryPutAsync(args.key, args.value, id, end),
            request, OutcomeShape.Batch, cancellationToken);

    /// <inheritdoc/>
    public virtual ValueTask<KeyValueWriteResult> TryDeleteAsync(
        ReadOnlyMemory<byte> key, RequestId request = default, CancellationToken cancellationToken = default) =>
        _invoker.SendAsync(
            Keep(key), static (at, key, id, end) => at.TryDeleteAsync(key, id, end),
            request, OutcomeShape.Batch, cancellationToken);

    /// <inheritdoc/>
    public virtual ValueTask<KeyValueWriteResult> TryCompareAndSetAsync(
        ReadOnlyMemory<byte> key, ReadOnlyMemory<byte>? expected, ReadOnlyMemory<byte> value,
        RequestId request = default, CancellationToken cancellationToken = default) =>
        _invoker.SendAsync(
            (key: Keep(key), expected: KeepOptional(expected), value: Keep(value)),
            static (at, args, id, end) => at.TryCompareAndSetAsync(args.key, args.expected, args.value, id, end),
            request, OutcomeShape.Batch, cancellationToken);

    /// <inheritdoc/>
    public virtual ValueTask<KeyValueWriteResult> TryAppendAsync(
        ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> suffix, RequestId request = default,
        CancellationToken cancellationToken = default) =>
        _invoker.SendAsync(
            (key: Keep(key), suffix: Keep(suffix)),
            static (at, args, id, end) => at.TryAppendAsync(args.key, args.suffix, id, end),
            request, OutcomeShape.Batch, cancellationToken);

    /// <inheritdoc/>
    public virtual ValueTask<KeyValueWriteResult> TryWriteAsync(
        KeyValueBatch batch, RequestId request = default, CancellationToken cancellationToken = default) =>
        _invoker.SendAsync(
            Keep(batch), static (at, batch, id, end) => at.TryWriteAsync(batch, id, end),
            request, OutcomeShape.Batch, cancellationToken);

    /// <inheritdoc/>
    public virtual ValueTask<KeyValueWriteResult> TryCommitBatchAsync(
        KeyValueBatch batch, CommitOptions options, CancellationToken cancellationToken = default) =>
        _invoker.SendAsync(
            (batch: Keep(batch), options),
            static (at, args, id, end) => at.TryCommitBatchAsync(args.batch, args.options with { Request = id }, end),
            options.Request, OutcomeShape.Batch, cancellationToken);

    /// <inheritdoc/>
    public virtual ValueTask<TransactionResult> TryCommitAsync(
        KeyValueTransaction transaction, CommitOptions options = default,
        CancellationToken cancellationToken = default) =>
        _invoker.SendAsync(
            (transaction: Keep(transaction), options),
            static (at, args, id, end) => at.TryCommitAsync(args.transaction, args.options with { Request = id }, end),
            options.Request, OutcomeShape.Transaction, cancellationToken);

    /// <inheritdoc/>
    public virtual ValueTask<TentativeWrite> WriteTentativeAsync(
        KeyValueTransaction transaction, CancellationToken cancellationToken = default)
    {
        transaction = Keep(transaction);
        return _invoker.ChangeAsync((at, end) => at.WriteTentativeAsync(transaction, end), cancellationToken);
    }

    /// <inheritdoc/>
    public virtual ValueTask<TentativeOutcome> GetOutcomeAsync(
        TentativeWrite write, CancellationToken cancellationToken = default) =>
        _invoker.CallAsync((at, end) => at.GetOutcomeAsync(write, end), cancellationToken);

    /// <inheritdoc/>
    public virtual ValueTask CompactAsync(
        long revision, CancellationToken cancellationToken = default) =>
        _invoker.ExecuteAsync((at, end) => at.CompactAsync(revision, end), cancellationToken);

    /// <inheritdoc/>
    public virtual ValueTask<LeaseInfo> GrantLeaseAsync(
        TimeSpan ttl, CancellationToken cancellationToken = default) =>
        _invoker.ChangeAsync((at, end) => at.GrantLeaseAsync(ttl, end), cancellationToken);

    /// <inheritdoc/>
    public virtual ValueTask<LeaseInfo?> KeepAliveAsync(
        long leaseId, CancellationToken cancellationToken = default) =>
        _invoker.ChangeAsync((at, end) => at.KeepAliveAsync(leaseId, end), cancellationToken);

    /// <inheritdoc/>
    public virtual ValueTask<bool> RevokeLeaseAsync(
        long leaseId, CancellationToken cancellationToken = default) =>
        _invoker.ChangeAsync((at, end) => at.RevokeLeaseAsync(leaseId, end), cancellationToken);

    /// <inheritdoc/>
    public virtual ValueTask<LeaseInfo?> GetLeaseAsync(
        long leaseId, CancellationToken cancellationToken = default) =>
        _invoker.CallAsync((at, end) => at.GetLeaseAsync(leaseId, end), cancellationToken);

    /// <inheritdoc/>
    public virtual ValueTask<IReadOnlyList<LeaseSummary>> ListLeasesAsync(
        long afterId = 0, CancellationToken cancellationToken = default) =>
        _invoker.CallAsync((at, end) => at.ListLeasesAsync(afterId, end), cancellationToken);

    /// <inheritdoc/>
    public virtual ValueTask<IndexInfo> CreateIndexAsync(
        IndexDefinition index, CancellationToken cancellationToken = default) =>
        _invoker.ChangeAsync((at, end) => at.CreateIndexAsync(index, end), cancellationToken);

    /// <inheritdoc/>
    public virtual ValueTask<bool> DropIndexAsync(
        IndexDefinition index, CancellationToken cancellationToken = default) =>
        _invoker.ChangeAsync((at, end) => at.DropIndexAsync(index, end), cancellationToken);

    /// <inheritdoc/>
    public virtual ValueTask<IndexListing> ListIndexesAsync(
        ReadConsistency consistency = default, CancellationToken cancellationToken = default) =>
        _invoker.CallAsync((at, end) => at.ListIndexesAsync(consistency, end), cancellationToken);

    /// <inheritdoc/>
    public virtual ValueTask<KeyValuePage> ReadIndexAsync(
        IndexQuery query, ReadConsistency consistency = default, CancellationToken cancellationToken = default) =>
        _invoker.CallAsync((at, end) => at.ReadIndexAsync(query, consistency, end), cancellationToken);

    /// <inheritdoc/>
    public virtual ValueTask<ClientSession> OpenSessionAsync(
        TimeSpan? timeout = null, CancellationToken cancellationToken = default) =>
        _invoker.OpenSessionAsync((at, end) => at.OpenSessionAsync(timeout, end), cancellationToken);

    /// <inheritdoc/>
    public virtual ValueTask<bool> CloseSessionAsync(
        ClientSession session, CancellationToken cancellationToken = default) =>
        _invoker.CloseSessionAsync((at, own, end) => at.CloseSessionAsync(own, end), session, cancellationToken);

    private async IAsyncEnumerable<ChangeBatch> ResumeAsync(
        ChangeQuery query, [EnumeratorCancellation] CancellationToken token)
    {
        WatchPosition position = new(query);
        IAsyncEnumerable<ChangeBatch> batches =
            _invoker.StreamAsync((at, end) => at.WatchAsync(position.Query, end), waits: !query.RequireLeader, token);
        await foreach (ChangeBatch batch in batches.ConfigureAwait(false))
        {
            bool isWanted = position.Advance(batch);
            if (isWanted)
            {
                yield return batch;
            }
        }
    }

    private ReadOnlyMemory<byte> Keep(ReadOnlyMemory<byte> bytes) => _invoker.Keep(bytes);

    private ReadOnlyMemory<byte>? KeepOptional(ReadOnlyMemory<byte>? value) =>
        value is { IsEmpty: false } bytes ? Keep(bytes) : OptionalValue.Of(value);

    private KeyValueTransaction Keep(KeyValueTransaction transaction) =>
        _invoker.Direct is null ? KeyValueTransaction.CopyOf(transaction) : transaction;

    private KeyValueBatch Keep(KeyValueBatch batch)
    {
        _invoker.Validate(batch);
        return _invoker.Direct is null ? KeyValueBatch.CopyOf(batch) : batch;
    }
}
