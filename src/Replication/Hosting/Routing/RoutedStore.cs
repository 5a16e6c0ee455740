using System.Runtime.CompilerServices;
using Replication.Kv;
using Replication.Primitives;
using Replication.Sessions;

namespace Replication.Hosting.Routing;

/// <summary>A store that follows its replicas. Writes are copied, because they may be sent later.</summary>
internal sealed class RoutedStore(RoutedCalls calls) : IKeyValueStore
{
    private static readonly KeyValueWriteResult RejectedWrite =
        new() { Outcome = WriteOutcome.Rejected, Reason = RejectReason.NoQuorum, Operations = [], FailedAt = -1 };

    private static readonly TransactionResult RejectedTransaction =
        new() { Outcome = WriteOutcome.Rejected, Reason = RejectReason.NoQuorum };

    public string Name => calls.Group;

    public ValueTask<KeyValueReadResult> GetAsync(
        ReadOnlyMemory<byte> key, ReadConsistency consistency, CancellationToken cancellationToken) =>
        calls.RunAsync(at => at.Store(Name).GetAsync(key, consistency, cancellationToken), cancellationToken);

    public ValueTask<KeyValuePage> ScanPageAsync(
        ReadOnlyMemory<byte> from, ReadOnlyMemory<byte> to, int limit, ReadConsistency consistency,
        CancellationToken cancellationToken) =>
        calls.RunAsync(
            at => at.Store(Name).ScanPageAsync(from, to, limit, consistency, cancellationToken), cancellationToken);

    public ValueTask<KeyValuePage> ReadRangeAsync(
        RangeQuery query, ReadConsistency consistency, CancellationToken cancellationToken) =>
        calls.RunAsync(at => at.Store(Name).ReadRangeAsync(query, consistency, cancellationToken), cancellationToken);

    public ValueTask<ChangeBatch> ReadChangesAsync(ChangeQuery query, CancellationToken cancellationToken) =>
        calls.RunAsync(at => at.Store(Name).ReadChangesAsync(query, cancellationToken), cancellationToken);

    public ValueTask<TentativeOutcome> GetOutcomeAsync(TentativeWrite write, CancellationToken cancellationToken) =>
        calls.RunAsync(at => at.Store(Name).GetOutcomeAsync(write, cancellationToken), cancellationToken);

    public ValueTask HoldHistoryAsync(
        long holdId, long revision, TimeSpan duration, CancellationToken cancellationToken) =>
        calls.ExecuteAsync(
            at => at.Store(Name).HoldHistoryAsync(holdId, revision, duration, cancellationToken), cancellationToken);

    public ValueTask CompactAsync(long revision, CancellationToken cancellationToken) =>
        calls.ExecuteAsync(at => at.Store(Name).CompactAsync(revision, cancellationToken), cancellationToken);

    public ValueTask<LeaseInfo> GrantLeaseAsync(TimeSpan ttl, CancellationToken cancellationToken) =>
        calls.RunAsync(at => at.Store(Name).GrantLeaseAsync(ttl, cancellationToken), cancellationToken);

    public ValueTask<LeaseInfo?> KeepAliveAsync(long leaseId, CancellationToken cancellationToken) =>
        calls.RunAsync(at => at.Store(Name).KeepAliveAsync(leaseId, cancellationToken), cancellationToken);

    public ValueTask<bool> RevokeLeaseAsync(long leaseId, CancellationToken cancellationToken) =>
        calls.RunAsync(at => at.Store(Name).RevokeLeaseAsync(leaseId, cancellationToken), cancellationToken);

    public ValueTask<LeaseInfo?> GetLeaseAsync(long leaseId, CancellationToken cancellationToken) =>
        calls.RunAsync(at => at.Store(Name).GetLeaseAsync(leaseId, cancellationToken), cancellationToken);

    public ValueTask<IReadOnlyList<LeaseSummary>> ListLeasesAsync(long afterId, CancellationToken cancellationToken) =>
        calls.RunAsync(at => at.Store(Name).ListLeasesAsync(afterId, cancellationToken), cancellationToken);

    public ValueTask<ClientSession> OpenSessionAsync(TimeSpan? timeout, CancellationToken cancellationToken) =>
        calls.RunAsync(at => at.Store(Name).OpenSessionAsync(timeout, cancellationToken), cancellationToken);

    public ValueTask<bool> CloseSessionAsync(ClientSession session, CancellationToken cancellationToken) =>
        calls.RunAsync(at => at.Store(Name).CloseSessionAsync(session, cancellationToken), cancellationToken);

    public async IAsyncEnumerable<ChangeBatch> WatchAsync(
        ChangeQuery query, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        // Progress keeps the resume position of a quiet range within the retained history.
        TimeSpan? wanted = ChangeQuery.Validated(query).ProgressInterval;
        long every = wanted is { } interval ? (long)Math.Ceiling(interval.TotalSeconds / 2) : long.MaxValue;
        query = query with { ProgressInterval = (wanted / every) ?? TimeSpan.FromSeconds(2) };
        (StorePosition? position, long quiet) = (null, 0);
        IAsyncEnumerable<ChangeBatch> batches = calls.StreamAsync(
            at => at.Store(Name).WatchAsync(
                position is { } last ? query.ContinueAfter(last) : query, cancellationToken),
            waits: !query.RequireLeader,
            cancellationToken);
        await foreach (ChangeBatch batch in batches.ConfigureAwait(false))
        {
            bool isWanted = position is null || batch.Changes.Count > 0 || ++quiet >= every;
            position = batch.Position;
            if (isWanted)
            {
                quiet = 0;
                yield return batch;
            }
        }
    }

    public ValueTask<KeyValueWriteResult> PutAsync(
        ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> value, RequestId request, CancellationToken cancellationToken)
    {
        (key, value) = (key.ToArray(), value.ToArray());
        return WriteAsync(
            at => at.Store(Name).PutAsync(key, value, request, cancellationToken),
            request, cancellationToken);
    }

    public ValueTask<KeyValueWriteResult> DeleteAsync(
        ReadOnlyMemory<byte> key, RequestId request, CancellationToken cancellationToken)
    {
        key = key.ToArray();
        return WriteAsync(
            at => at.Store(Name).DeleteAsync(key, request, cancellationToken),
            request, cancellationToken);
    }

    public ValueTask<KeyValueWriteResult> AppendAsync(
        ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> suffix, RequestId request,
        CancellationToken cancellationToken)
    {
        (key, suffix) = (key.ToArray(), suffix.ToArray());
        return WriteAsync(
            at => at.Store(Name).AppendAsync(key, suffix, request, cancellationToken),
            request, cancellationToken);
    }

    public ValueTask<KeyValueWriteResult> CompareAndSetAsync(
        ReadOnlyMemory<byte> key, ReadOnlyMemory<byte>? expected, ReadOnlyMemory<byte> value, RequestId request,
        CancellationToken cancellationToken)
    {
        (key, value) = (key.ToArray(), value.ToArray());
        expected = expected is { } bytes ? new ReadOnlyMemory<byte>(bytes.ToArray()) : expected;
        return WriteAsync(
            at => at.Store(Name).CompareAndSetAsync(key, expected, value, request, cancellationToken),
            request, cancellationToken);
    }

    public ValueTask<KeyValueWriteResult> WriteAsync(
        KeyValueBatch batch, RequestId request, CancellationToken cancellationToken)
    {
        batch = KeyValueBatch.CopyOf(batch);
        return WriteAsync(
            at => at.Store(Name).WriteAsync(batch, request, cancellationToken),
            request, cancellationToken);
    }

    public ValueTask<KeyValueWriteResult> CommitBatchAsync(
        KeyValueBatch batch, CommitOptions options, CancellationToken cancellationToken)
    {
        batch = KeyValueBatch.CopyOf(batch);
        return WriteAsync(
            at => at.Store(Name).CommitBatchAsync(batch, options, cancellationToken),
            options.Request, cancellationToken);
    }

    public ValueTask<TransactionResult> CommitAsync(
        KeyValueTransaction transaction, CommitOptions options, CancellationToken cancellationToken)
    {
        transaction = KeyValueTransaction.CopyOf(transaction);
        return calls.WriteAsync(
            at => at.Store(Name).CommitAsync(transaction, options, cancellationToken),
            options.Request, result => (result.Outcome, result.Reason), RejectedTransaction, cancellationToken);
    }

    public ValueTask<TentativeWrite> WriteTentativeAsync(
        KeyValueTransaction transaction, CancellationToken cancellationToken)
    {
        transaction = KeyValueTransaction.CopyOf(transaction);
        return calls.RunAsync(
            at => at.Store(Name).WriteTentativeAsync(transaction, cancellationToken), cancellationToken);
    }

    private ValueTask<KeyValueWriteResult> WriteAsync(
        Func<IGroupAccess, ValueTask<KeyValueWriteResult>> write, RequestId request, CancellationToken token) =>
        calls.WriteAsync(write, request, result => (result.Outcome, result.Reason), RejectedWrite, token);
}
