using System.Runtime.CompilerServices;
using Replication.Grpc.Api;
using Replication.Kv;
using Replication.Primitives;
using Replication.Sessions;

namespace Replication.Grpc.Following;

/// <summary>A store whose calls go to the primary of two clusters. Writes are copied, as they may be sent later.
/// </summary>
internal sealed class FollowingStore(string name, PrimaryCaller caller) : IKeyValueStore
{
    public string Name => name;

    public ValueTask<KeyValueReadResult> GetAsync(
        ReadOnlyMemory<byte> key, ReadConsistency consistency, CancellationToken cancellationToken) =>
        caller.CallAsync((at, end) => at.Store.GetAsync(key, consistency, end), cancellationToken);

    public ValueTask<KeyValuePage> ScanPageAsync(
        ReadOnlyMemory<byte> from, ReadOnlyMemory<byte> to, int limit, ReadConsistency consistency,
        CancellationToken cancellationToken) =>
        caller.CallAsync((at, end) => at.Store.ScanPageAsync(from, to, limit, consistency, end), cancellationToken);

    public ValueTask<KeyValuePage> ReadRangeAsync(
        RangeQuery query, ReadConsistency consistency, CancellationToken cancellationToken) =>
        caller.CallAsync((at, end) => at.Store.ReadRangeAsync(query, consistency, end), cancellationToken);

    public ValueTask<ChangeBatch> ReadChangesAsync(ChangeQuery query, CancellationToken cancellationToken) =>
        caller.CallAsync((at, end) => at.Store.ReadChangesAsync(query, end), cancellationToken);

    // The position's history id makes a watch fail if a failover has lost changes that it delivered.
    public async IAsyncEnumerable<ChangeBatch> WatchAsync(
        ChangeQuery query, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        ChangeQuery.Validated(query);

        // Progress keeps the resume position of a quiet range within the retained history.
        ChangeQuery tracked = query with { ProgressInterval = query.ProgressInterval ?? TimeSpan.FromSeconds(2) };
        IAsyncEnumerable<ChangeBatch> batches = caller.StreamAsync<ChangeBatch>(
            (at, last, end) => at.Store.WatchAsync(last is null ? tracked : tracked.ContinueAfter(last.Position), end),
            waits: !query.RequireLeader, cancellationToken);
        bool isFirst = true;
        await foreach (ChangeBatch batch in batches.ConfigureAwait(false))
        {
            if (isFirst || batch.Changes.Count > 0 || query.ProgressInterval is not null)
            {
                isFirst = false;
                yield return batch;
            }
        }
    }

    public ValueTask<KeyValueWriteResult> PutAsync(
        ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> value, RequestId request, CancellationToken cancellationToken) =>
        WriteAsync(new KeyValueBatch().Put(key, value), request, cancellationToken);

    public ValueTask<KeyValueWriteResult> DeleteAsync(
        ReadOnlyMemory<byte> key, RequestId request, CancellationToken cancellationToken) =>
        WriteAsync(new KeyValueBatch().Delete(key), request, cancellationToken);

    public ValueTask<KeyValueWriteResult> CompareAndSetAsync(
        ReadOnlyMemory<byte> key, ReadOnlyMemory<byte>? expected, ReadOnlyMemory<byte> value, RequestId request,
        CancellationToken cancellationToken) =>
        WriteAsync(new KeyValueBatch(2).RequireValue(key, expected).Put(key, value), request, cancellationToken);

    public ValueTask<KeyValueWriteResult> AppendAsync(
        ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> suffix, RequestId request,
        CancellationToken cancellationToken) =>
        WriteAsync(new KeyValueBatch().Append(key, suffix), request, cancellationToken);

    public ValueTask<KeyValueWriteResult> WriteAsync(
        KeyValueBatch batch, RequestId request, CancellationToken cancellationToken) =>
        CommitBatchAsync(batch, new CommitOptions { Request = request }, cancellationToken);

    public ValueTask<KeyValueWriteResult> CommitBatchAsync(
        KeyValueBatch batch, CommitOptions options, CancellationToken cancellationToken)
    {
        KeyValueBatch copy = Copy(batch);
        return caller.WriteAsync(
            options.Request, (at, id, end) => at.Store.CommitBatchAsync(copy, options with { Request = id }, end),
            reason => new() { Outcome = WriteOutcome.Rejected, Reason = reason, Operations = [], FailedAt = -1 },
            cancellationToken);
    }

    public ValueTask<TransactionResult> CommitAsync(
        KeyValueTransaction transaction, CommitOptions options, CancellationToken cancellationToken)
    {
        KeyValueTransaction copy = Copy(transaction);
        return caller.WriteAsync(
            options.Request, (at, id, end) => at.Store.CommitAsync(copy, options with { Request = id }, end),
            reason => new() { Outcome = WriteOutcome.Rejected, Reason = reason }, cancellationToken);
    }

    public ValueTask<TentativeWrite> WriteTentativeAsync(
        KeyValueTransaction transaction, CancellationToken cancellationToken)
    {
        KeyValueTransaction copy = Copy(transaction);
        return ExecuteAsync((store, end) => store.WriteTentativeAsync(copy, end), cancellationToken);
    }

    public ValueTask<TentativeOutcome> GetOutcomeAsync(TentativeWrite write, CancellationToken cancellationToken) =>
        caller.CallAsync((at, end) => at.Store.GetOutcomeAsync(write, end), cancellationToken);

    public async ValueTask HoldHistoryAsync(
        long holdId, long revision, TimeSpan duration, CancellationToken cancellationToken) =>
        await ExecuteAsync(
            (store, end) => DoneAsync(store.HoldHistoryAsync(holdId, revision, duration, end)), cancellationToken)
            .ConfigureAwait(false);

    public async ValueTask CompactAsync(long revision, CancellationToken cancellationToken) =>
        await ExecuteAsync((store, end) => DoneAsync(store.CompactAsync(revision, end)), cancellationToken)
            .ConfigureAwait(false);

    public ValueTask<LeaseInfo> GrantLeaseAsync(TimeSpan ttl, CancellationToken cancellationToken) =>
        ExecuteAsync((store, end) => store.GrantLeaseAsync(ttl, end), cancellationToken);

    public ValueTask<LeaseInfo?> KeepAliveAsync(long leaseId, CancellationToken cancellationToken) =>
        ExecuteAsync((store, end) => store.KeepAliveAsync(leaseId, end), cancellationToken);

    public ValueTask<bool> RevokeLeaseAsync(long leaseId, CancellationToken cancellationToken) =>
        ExecuteAsync((store, end) => store.RevokeLeaseAsync(leaseId, end), cancellationToken);

    public ValueTask<LeaseInfo?> GetLeaseAsync(long leaseId, CancellationToken cancellationToken) =>
        caller.CallAsync((at, end) => at.Store.GetLeaseAsync(leaseId, end), cancellationToken);

    public ValueTask<IReadOnlyList<LeaseSummary>> ListLeasesAsync(long afterId, CancellationToken cancellationToken) =>
        caller.CallAsync((at, end) => at.Store.ListLeasesAsync(afterId, end), cancellationToken);

    public ValueTask<ClientSession> OpenSessionAsync(TimeSpan? timeout, CancellationToken cancellationToken) =>
        caller.CallAsync(
            async (at, end) => at.Tag(await at.Store.OpenSessionAsync(timeout, end).ConfigureAwait(false)),
            cancellationToken);

    public ValueTask<bool> CloseSessionAsync(ClientSession session, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(session);
        return caller.CallAsync(
            (at, end) => at.Owns(session.Id) ? at.Store.CloseSessionAsync(at.Untag(session), end) : new(false),
            cancellationToken);
    }

    private static async ValueTask<bool> DoneAsync(ValueTask work)
    {
        await work.ConfigureAwait(false);
        return true;
    }

    private static KeyValueBatch Copy(KeyValueBatch batch)
    {
        ArgumentNullException.ThrowIfNull(batch);
        KeyValueBatch copy = new(batch.Operations.Count);
        foreach (Api.V1.Operation operation in new Api.V1.BatchRequest { Operations = { batch } }.Operations)
        {
            if (operation.Kind == Api.V1.Operation.Types.Kind.RequireVersion || !copy.TryAdd(operation))
            {
                throw new ArgumentException(
                    "A Version is a log index of one cluster, so a client for two clusters cannot compare it. Use "
                    + "RequireValue, or TxnCondition.ModRevision with the read's session token.", nameof(batch));
            }
        }

        return copy;
    }

    private KeyValueTransaction Copy(KeyValueTransaction transaction)
    {
        ArgumentNullException.ThrowIfNull(transaction);
        return transaction.ToApi(name, default).ToStore();
    }

    private ValueTask<T> ExecuteAsync<T>(
        Func<RemoteKeyValueStore, CancellationToken, ValueTask<T>> write, CancellationToken token) =>
        caller.WriteAsync(
            default, (at, _, end) => write(at.Store, end),
            reason => throw new WriteFailedException(WriteOutcome.Rejected, reason), token);
}
