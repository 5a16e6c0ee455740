using System.Runtime.CompilerServices;
using static Replication.StoreRequest;

namespace Replication.Invoking;

/// <summary>A store whose calls an invoker runs. It copies the arguments of a write that may be sent later.</summary>
internal sealed class InvokedStore(string name, Invoker<IKeyValueStore> invoker) : IKeyValueStore
{
    public string Name => name;

    public HandleTraits Traits => new() { Leases = invoker.OwnReplica?.Traits.Leases };

    public ValueTask<KeyValueReadResult> GetAsync(
        ReadOnlyMemory<byte> key, ReadConsistency consistency, CancellationToken cancellationToken) =>
        invoker.Direct is { } store
            ? store.GetAsync(key, consistency, cancellationToken)
            : InvokeGetAsync(key, consistency, cancellationToken);

    public ValueTask<IReadOnlyList<KeyValueReadResult>> ReadKeysAsync(
        KeysQuery query, ReadConsistency consistency, CancellationToken cancellationToken) =>
        invoker.CallAsync((at, end) => at.ReadKeysAsync(query, consistency, end), cancellationToken);

    public ValueTask<KeyValuePage> ScanPageAsync(
        ReadOnlyMemory<byte> from, ReadOnlyMemory<byte> to, int limit, ReadConsistency consistency,
        CancellationToken cancellationToken) =>
        invoker.CallAsync((at, end) => at.ScanPageAsync(from, to, limit, consistency, end), cancellationToken);

    public ValueTask<KeyValuePage> ReadRangeAsync(
        RangeQuery query, ReadConsistency consistency, CancellationToken cancellationToken) =>
        invoker.CallAsync((at, end) => at.ReadRangeAsync(query, consistency, end), cancellationToken);

    public ValueTask<KeyValuePage> ReadIndexAsync(
        IndexQuery query, ReadConsistency consistency, CancellationToken cancellationToken) =>
        invoker.CallAsync((at, end) => at.ReadIndexAsync(query, consistency, end), cancellationToken);

    public ValueTask<IndexListing> ListIndexesAsync(ReadConsistency consistency, CancellationToken cancellationToken) =>
        invoker.CallAsync((at, end) => at.ListIndexesAsync(consistency, end), cancellationToken);

    public ValueTask<ChangeBatch> ReadChangesAsync(ChangeQuery query, CancellationToken cancellationToken) =>
        invoker.CallAsync((at, end) => at.ReadChangesAsync(query, end), cancellationToken);

    public IAsyncEnumerable<ChangeBatch> WatchAsync(ChangeQuery query, CancellationToken cancellationToken) =>
        ResumeAsync(ChangeQuery.Validated(query), cancellationToken);

    public ValueTask<KeyValueWriteResult> TryWriteAsync(
        KeyValueWrite write, CommitOptions options, CancellationToken cancellationToken) =>
        invoker.Direct is { } store
            ? store.TryWriteAsync(write, options, cancellationToken)
            : InvokeWriteAsync(write.Copy(), options, cancellationToken);

    public ValueTask<TransactionResult> TryCommitAsync(
        KeyValueTransaction transaction, CommitOptions options, CancellationToken cancellationToken) =>
        invoker.Direct is { } store
            ? store.TryCommitAsync(transaction, options, cancellationToken)
            : InvokeCommitAsync(KeyValueTransaction.CopyOf(transaction), options, cancellationToken);

    public ValueTask<T> ExecuteAsync<T>(StoreRequest<T> request, CancellationToken cancellationToken) => request switch
    {
        OpenSession open =>
            open.Return<T>(invoker.OpenSessionAsync((at, end) => at.ExecuteAsync(open, end), cancellationToken)),
        CloseSession close => close.Return<T>(invoker.CloseSessionAsync(
            (at, own, end) => at.ExecuteAsync(close with { Session = own }, end), close.Session, cancellationToken)),
        WriteTentative write => write.Return<T>(
            ChangeAsync(write with { Transaction = KeyValueTransaction.CopyOf(write.Transaction) }, cancellationToken)),
        GetLease or ListLeases or GetOutcome =>
            invoker.CallAsync((at, end) => at.ExecuteAsync(request, end), cancellationToken),
        _ => ChangeAsync(request, cancellationToken),
    };

    // These three are methods of their own, so that a direct call allocates no closure.
    private ValueTask<KeyValueReadResult> InvokeGetAsync(
        ReadOnlyMemory<byte> key, ReadConsistency consistency, CancellationToken token) =>
        invoker.CallAsync((at, end) => at.GetAsync(key, consistency, end), token);

    private ValueTask<KeyValueWriteResult> InvokeWriteAsync(
        KeyValueWrite write, CommitOptions options, CancellationToken token)
    {
        invoker.Validate(write);
        return invoker.WriteAsync(
            (at, id, end) => at.TryWriteAsync(write, options with { Request = id }, end),
            options.Request, OutcomeShape.Batch, token);
    }

    private ValueTask<TransactionResult> InvokeCommitAsync(
        KeyValueTransaction transaction, CommitOptions options, CancellationToken token) => invoker.WriteAsync(
            (at, id, end) => at.TryCommitAsync(transaction, options with { Request = id }, end),
            options.Request, OutcomeShape.Transaction, token);

    private ValueTask<T> ChangeAsync<T>(StoreRequest<T> request, CancellationToken token) =>
        invoker.ChangeAsync((at, end) => at.ExecuteAsync(request, end), token);

    private async IAsyncEnumerable<ChangeBatch> ResumeAsync(
        ChangeQuery query, [EnumeratorCancellation] CancellationToken token)
    {
        WatchPosition position = new(query);
        IAsyncEnumerable<ChangeBatch> batches =
            invoker.StreamAsync((at, end) => at.WatchAsync(position.Query, end), waits: !query.RequireLeader, token);
        await foreach (ChangeBatch batch in batches.ConfigureAwait(false))
        {
            bool isWanted = position.Advance(batch);
            if (isWanted)
            {
                yield return batch;
            }
        }
    }
}
