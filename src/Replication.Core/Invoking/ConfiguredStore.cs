using Replication.Errors;
using Replication.Kv;
using Replication.Primitives;
using Replication.Sessions;

namespace Replication.Invoking;

/// <summary>Applies a default read level, a durability level or a session to the calls on a store.</summary>
internal sealed class ConfiguredStore(IKeyValueStore store) : DelegatingKeyValueStore(store)
{
    public IKeyValueStore Inner { get; } = store;

    public ReadConsistency Consistency { get; init; }

    /// <summary>Gets the function that finds the session of a call, if it has one.</summary>
    public Func<StoreSession?> Session { get; init; } = () => null;

    public override ValueTask<KeyValueReadResult> GetAsync(
        ReadOnlyMemory<byte> key, ReadConsistency consistency, CancellationToken cancellationToken) =>
        ReadAsync(
            consistency, level => base.GetAsync(key, level, cancellationToken), read => (read.Level, read.Position));

    public override ValueTask<KeyValuePage> ScanPageAsync(
        ReadOnlyMemory<byte> from, ReadOnlyMemory<byte> to, int limit, ReadConsistency consistency,
        CancellationToken cancellationToken) =>
        ReadAsync(consistency, level => base.ScanPageAsync(from, to, limit, level, cancellationToken), Describe);

    public override ValueTask<KeyValuePage> ReadRangeAsync(
        RangeQuery query, ReadConsistency consistency, CancellationToken cancellationToken) =>
        ReadAsync(consistency, level => base.ReadRangeAsync(query, level, cancellationToken), Describe);

    public override ValueTask<KeyValuePage> ReadIndexAsync(
        IndexQuery query, ReadConsistency consistency, CancellationToken cancellationToken) =>
        ReadAsync(consistency, level => base.ReadIndexAsync(query, level, cancellationToken), Describe);

    public override ValueTask<IndexListing> ListIndexesAsync(
        ReadConsistency consistency, CancellationToken cancellationToken) => ReadAsync(
            consistency, level => base.ListIndexesAsync(level, cancellationToken), list => (list.Level, list.Position));

    public override async ValueTask<ChangeBatch> ReadChangesAsync(
        ChangeQuery query, CancellationToken cancellationToken) =>
        Observe(await base.ReadChangesAsync(query, cancellationToken).ConfigureAwait(false));

    public override IAsyncEnumerable<ChangeBatch> WatchAsync(ChangeQuery query, CancellationToken cancellationToken) =>
        base.WatchAsync(query, cancellationToken).Select(Observe);

    public override ValueTask<KeyValueWriteResult> TryPutAsync(
        ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> value, RequestId request, CancellationToken cancellationToken) =>
        TryWriteAsync(new KeyValueBatch(1).Put(key, value), request, cancellationToken);

    public override ValueTask<KeyValueWriteResult> TryDeleteAsync(
        ReadOnlyMemory<byte> key, RequestId request, CancellationToken cancellationToken) =>
        TryWriteAsync(new KeyValueBatch(1).Delete(key), request, cancellationToken);

    public override ValueTask<KeyValueWriteResult> TryCompareAndSetAsync(
        ReadOnlyMemory<byte> key, ReadOnlyMemory<byte>? expected, ReadOnlyMemory<byte> value, RequestId request,
        CancellationToken cancellationToken) =>
        TryWriteAsync(new KeyValueBatch(2).RequireValue(key, expected).Put(key, value), request, cancellationToken);

    public override ValueTask<KeyValueWriteResult> TryAppendAsync(
        ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> suffix, RequestId request,
        CancellationToken cancellationToken) =>
        TryWriteAsync(new KeyValueBatch(1).Append(key, suffix), request, cancellationToken);

    public override ValueTask<KeyValueWriteResult> TryWriteAsync(
        KeyValueBatch batch, RequestId request, CancellationToken cancellationToken) =>
        TryCommitBatchAsync(batch, new CommitOptions { Request = request }, cancellationToken);

    public override ValueTask<KeyValueWriteResult> TryCommitBatchAsync(
        KeyValueBatch batch, CommitOptions options, CancellationToken cancellationToken) =>
        SendAsync(options, all => base.TryCommitBatchAsync(batch, all, cancellationToken), result => result.Position);

    public override ValueTask<TransactionResult> TryCommitAsync(
        KeyValueTransaction transaction, CommitOptions options, CancellationToken cancellationToken) =>
        SendAsync(options, all => base.TryCommitAsync(transaction, all, cancellationToken), result => result.Position);

    public override async ValueTask<TentativeOutcome> GetOutcomeAsync(
        TentativeWrite write, CancellationToken cancellationToken)
    {
        TentativeOutcome outcome = await base.GetOutcomeAsync(write, cancellationToken).ConfigureAwait(false);
        Session()?.Observe(outcome.Position, isWrite: true);
        return outcome;
    }

    public override async ValueTask<bool> RevokeLeaseAsync(long leaseId, CancellationToken cancellationToken)
    {
        bool existed = await base.RevokeLeaseAsync(leaseId, cancellationToken).ConfigureAwait(false);
        try
        {
            StoreSession? session = Session();
            if (session is not null || Durability != WriteDurability.Quorum)
            {
                StorePosition position = await FindPositionAsync(cancellationToken).ConfigureAwait(false);
                session?.Observe(position, isWrite: true);
            }

            return existed;
        }
        catch (ReplicationException error) when (error is QuorumUnavailableException or WriteFailedException)
        {
            throw new WriteFailedException(WriteOutcome.Indeterminate, RejectReason.None);
        }
    }

    private static (ReadLevel, StorePosition) Describe(KeyValuePage page) => (page.Level, page.Position);

    private static bool RefusesToken(KeyValueStoreException error) => error.Error
        is StoreError.SessionLost or StoreError.TokenForeign or StoreError.FutureRevision or StoreError.FutureTimestamp;

    // A full session has no room for another store. The token that the write names is the one that it depends on.
    private static SessionToken Merge(SessionToken? own, SessionToken session)
    {
        try
        {
            return own?.Merge(session) ?? session;
        }
        catch (InvalidOperationException) when (session.Positions.Length == SessionToken.MaxStores)
        {
            return own!;
        }
    }

    // A revoke reports no position and takes no durability. An empty transaction after it has both, and names no key
    // that a policy might deny.
    private async Task<StorePosition> FindPositionAsync(CancellationToken cancellationToken)
    {
        CommitOptions options = new() { Durability = Durability };
        return (await base.TryCommitAsync(new() { AllowsEmpty = true }, options, cancellationToken)
            .ConfigureAwait(false)).EnsureCommitted().Position;
    }

    private ChangeBatch Observe(ChangeBatch batch)
    {
        Session()?.Observe(batch.Position);
        return batch;
    }

    private async ValueTask<T> ReadAsync<T>(
        ReadConsistency level, Func<ReadConsistency, ValueTask<T>> read,
        Func<T, (ReadLevel Level, StorePosition Position)> describe)
    {
        level = level.IsSpecified ? level : Consistency;
        if (Session() is not { } session)
        {
            return await read(level).ConfigureAwait(false);
        }

        level = level.IsSpecified ? level.WithToken(session.Token) : ReadConsistency.Session(session.Token);
        try
        {
            T result = await read(level).ConfigureAwait(false);
            (ReadLevel served, StorePosition position) = describe(result);
            if (served != ReadLevel.Session || (position.HistoryId != 0 && !session.IsFull))
            {
                session.Observe(position);
                return result;
            }
        }
        catch (KeyValueStoreException error) when (level.Level != ReadLevel.Snapshot && RefusesToken(error))
        {
            session.Refusal = error;
            throw;
        }
        catch (KeyValueStoreException error)
            when (level.Level == ReadLevel.Session && error.Error == StoreError.RevisionsUnavailable)
        {
            // Handled below.
        }
        catch (ReplicationException error) when (level.Level == ReadLevel.Session && error.IsSafeToRetry)
        {
            session.WasUnavailable = true;
            throw;
        }

        // The token cannot record writes to this store, so only a linearizable read is sure to see them.
        return await ReadAsync(ReadConsistency.Linearizable, read, describe).ConfigureAwait(false);
    }

    private async ValueTask<T> SendAsync<T>(
        CommitOptions options, Func<CommitOptions, ValueTask<T>> write, Func<T, StorePosition> positionOf)
    {
        StoreSession? session = Session();
        options = options.Durability == default ? options with { Durability = Durability } : options;

        // A retry with a request id must repeat the same command, but the token may have advanced by then.
        SessionToken token = session is not null && options.Request.IsNone ? session.Token : SessionToken.Empty;
        options = token.IsEmpty ? options : options with { Session = Merge(options.Session, token) };
        try
        {
            T result = await write(options).ConfigureAwait(false);
            session?.Observe(positionOf(result), isWrite: true);
            return result;
        }
        catch (KeyValueStoreException error) when (!token.IsEmpty && RefusesToken(error))
        {
            session!.Refusal = error;
            throw;
        }
    }
}
