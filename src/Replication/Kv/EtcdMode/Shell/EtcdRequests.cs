using System.Runtime.CompilerServices;
using Replication.Codecs;
using Replication.Groups.Shell;
using Replication.Kv.Machine;
using Replication.Kv.Shell;
using Replication.Kv.Transactions;
using Replication.Primitives;
using Replication.Sessions;
using Replication.StateMachines;
using Replication.Storage.Engine.Snapshots;

namespace Replication.Kv.EtcdMode.Shell;

/// <summary>The operations of a store in etcd mode, from any of its nodes. Thread-safe.</summary>
/// <remarks>A write that does not commit throws <see cref="WriteFailedException"/>. Buffers must not change until a
/// call ends.</remarks>
internal sealed class EtcdRequests(KeyValueStore store, StoreWriter writer, ReadBarrier barrier)
{
    private readonly CompletionReader<EtcdResult> _readResult =
        (in completion) => EtcdResult.Read(writer.RequireApplied(completion).Body);

    private readonly CompletionReader<EtcdResult> _readPut =
        (in completion) => new() { Revision = RevisionOf(writer.RequireApplied(completion)) };

    /// <summary>Gets whether this node has applied the entry that turns etcd mode on.</summary>
    public bool IsEnabled => Replica.Head is { IsEtcd: true };

    public RangeCounts Counts { get; } = new();

    private LocalReplica Replica => store.Replica;

    /// <summary>Turns etcd mode on for good, and waits until this node has applied that.</summary>
    /// <exception cref="NotSupportedException">The store has a custom engine, or is placed.</exception>
    /// <exception cref="KeyValueStoreException">It has an active-active link, or an upgrade is pending.</exception>
    public async ValueTask EnableAsync(CancellationToken cancellationToken)
    {
        if (Replica.Duties?.Machine.RevisionEngine is null)
        {
            throw new NotSupportedException(
                $"Store '{store.Name}' uses a custom engine, which has no revisions. The etcd API needs a store on the "
                + "built-in engine.");
        }

        if (Replica.Group.Presence is not null)
        {
            throw new NotSupportedException(EtcdServing.ExplainPlaced(store.Name));
        }

        if (!IsEnabled)
        {
            var command = StoreCommand.Of(StoreCommandKind.EnableEtcd);
            await writer.ExecuteAsync(command, stamp: null, "etcd mode", cancellationToken).ConfigureAwait(false);
            await Replica.CatchUpLocallyAsync(cancellationToken).ConfigureAwait(false);
        }
    }

    /// <summary>Runs a request. It must name no empty key, and must not put a key that it also puts or deletes.
    /// </summary>
    public ValueTask<EtcdResult> ExecuteAsync(EtcdOperation operation, CancellationToken cancellationToken) =>
        ExecuteAsync(operation, tryHold: null, cancellationToken);

    /// <summary>Runs such a request, and asks to hold the result of a read as it grows. If the caller declines, the
    /// read is refused as <see cref="EtcdRefusal.Busy"/>.</summary>
    public ValueTask<EtcdResult> ExecuteAsync(
        EtcdOperation operation, Func<ResultSize, bool>? tryHold, CancellationToken cancellationToken)
    {
        RequireEnabled();
        if (operation is EtcdRange { Keys.IsSingle: true, Revision: <= 0 } get
            && get.Keys.Key.Length <= store.Limits.KeyBytesMax)
        {
            return GetAsync(get, tryHold, cancellationToken);
        }

        if (EtcdCosts.Exceeds(operation, store.Limits))
        {
            return new(new EtcdResult { Refusal = EtcdRefusal.RequestTooLarge });
        }

        return operation.IsReadOnly
            ? store.Requests.Run(
                "scan", RequestTags.Of(LevelOf(operation).Level), (self: this, operation, tryHold, cancellationToken),
                static call => call.self.ReadAsync(call.operation, call.tryHold, call.cancellationToken), OutcomeOf)
            : store.Requests.Run(
                operation is EtcdTransaction ? "txn" : "write", RequestTags.Quorum,
                (self: this, operation, cancellationToken),
                static call => call.self.WriteAsync(call.operation, call.cancellationToken),
                operation is EtcdTransaction ? BranchOutcomeOf : OutcomeOf);
    }

    /// <summary>Grants a lease for a time in milliseconds. An id of 0 lets the store choose.</summary>
    /// <returns>The id, or 0 if it is in use.</returns>
    public ValueTask<(long Number, long Revision)> GrantAsync(
        long id, long ttl, OwnerId? owner, CancellationToken cancellationToken)
    {
        StoreCommand command = (id, owner) switch
        {
            (0, { } known) => StoreCommand.Of(StoreCommandKind.Grant, ttl, known.High, known.Low),
            (0, null) => StoreCommand.Of(StoreCommandKind.Grant, ttl),
            (_, null) => StoreCommand.Of(StoreCommandKind.GrantChosen, id, ttl),
            _ => throw new ArgumentException("A lease with a chosen id cannot have an owner.", nameof(owner)),
        };
        return RunAsync("lease", command, cancellationToken);
    }

    /// <summary>Renews a lease, and returns its <see cref="Leases.LeaseRow.Ttl"/>, or 0 if it is unknown.</summary>
    public ValueTask<(long Number, long Revision)> KeepAliveAsync(long id, CancellationToken cancellationToken) =>
        RunAsync("lease", StoreCommand.Of(StoreCommandKind.KeepAlive, id), cancellationToken);

    /// <summary>Revokes a lease, and returns 0 if it is unknown.</summary>
    public ValueTask<(long Number, long Revision)> RevokeAsync(long id, CancellationToken cancellationToken) =>
        RunAsync("lease", StoreCommand.Of(StoreCommandKind.Revoke, id), cancellationToken);

    /// <summary>Compacts for etcd's clients. History that a link or a backup holds stays until it is released.
    /// </summary>
    /// <exception cref="KeyValueStoreException">The revision is compacted already, or in the future.</exception>
    public ValueTask<(long Number, long Revision)> CompactAsync(long revision, CancellationToken cancellationToken) =>
        RunAsync("compact", StoreCommand.Of(StoreCommandKind.EtcdCompact, revision), cancellationToken);

    // Conditions alone do not ask for a stale read. A revision that this node lacks may come from another node, as in
    // Go's STM, so the node catches up before it calls that a future revision.
    private ReadConsistency LevelOf(EtcdOperation read) =>
        read.Any(Replica, static (part, replica) =>
            part is EtcdRange range && (!range.IsSerializable || range.Revision > replica.Head?.Revision))
        || !read.Any(0, static (part, _) => part is EtcdRange)
            ? ReadConsistency.Linearizable
            : ReadConsistency.ConsistentPrefix;

    private static string OutcomeOf(EtcdResult result) =>
        result.Refusal == EtcdRefusal.None ? RequestTags.Ok : RequestTags.Refused;

    private static string BranchOutcomeOf(EtcdResult result) =>
        result is { Refusal: EtcdRefusal.None, Succeeded: false } ? RequestTags.ConditionFailed : OutcomeOf(result);

    private static long RevisionOf(in CommandResult result) => StoreResult.PositionOf(result, 0).Revision;

    // Otherwise a command could reach a member that does not know it.
    private void RequireEnabled()
    {
        if (!IsEnabled)
        {
            throw new InvalidOperationException($"Store '{store.Name}' is not in etcd mode. Call EnableAsync first.");
        }
    }

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    private async ValueTask<EtcdResult> GetAsync(
        EtcdRange range, Func<ResultSize, bool>? tryHold, CancellationToken token)
    {
        KeyValueReadResult read = await store.GetAsync(range.Keys.Key, LevelOf(range), token).ConfigureAwait(false);
        EtcdResult result =
            EtcdEvaluator.SelectOne(range, EtcdSnapshotReader.ItemOf(range.Keys.Key, read), read.Position.Revision);
        return tryHold is not null && result.Items is [var item] && !tryHold(new(TransactionRunner.SizeOf(item), 1))
            ? new() { Refusal = EtcdRefusal.Busy }
            : result;
    }

    private async ValueTask<EtcdResult> ReadAsync(
        EtcdOperation operation, Func<ResultSize, bool>? tryHold, CancellationToken token)
    {
        ReadGrant grant = await barrier.GrantAsync(LevelOf(operation), token).ConfigureAwait(false);
        await StepLoop.LeaveAsync();
        return Replica.Read(operation, (state, read) =>
            new EtcdSnapshotReader(Replica, (EngineSnapshot)state, grant, Counts, tryHold, token).Evaluate(read));
    }

    private ValueTask<EtcdResult> WriteAsync(EtcdOperation operation, CancellationToken token)
    {
        // The leader merges plain puts into one log entry.
        EtcdPut? plain =
            operation is EtcdPut { Lease: 0, ReturnsPrevious: false, KeepsValue: false, KeepsLease: false } put
                ? put
                : null;
        byte[] payload = plain is null ? EtcdCodec.ToPayload(operation) : KeyValueCommandCodec.ToPayload(
            CommandEnvelope.ForCommand(default), [new(KeyValueOperationKind.Put, plain.Key) { Value = plain.Value }],
            EtcdPut.MaxValueBytes, new ExactBufferWriter());
        return payload.Length > store.Limits.BatchBytesMax
            ? new(new EtcdResult { Refusal = EtcdRefusal.RequestTooLarge })
            : Replica.Group.WriteAsync(
                payload, WriteStamp.Unstamped, acknowledgement: null, plain is null ? _readResult : _readPut, token);
    }

    private ValueTask<(long, long)> RunAsync(string operation, StoreCommand command, CancellationToken token)
    {
        RequireEnabled();
        return store.Requests.Run(
            operation, RequestTags.Quorum, (self: this, command, token),
            static call => call.self.CommitAsync(call.command, call.token));
    }

    private async ValueTask<(long, long)> CommitAsync(StoreCommand command, CancellationToken token)
    {
        CommandResult result = writer.RequireApplied(
            await Replica.Group.WriteAsync(command.ToPayload(), WriteStamp.Unstamped, token).ConfigureAwait(false));
        return (StoreResult.Read(result).Number, RevisionOf(result));
    }
}
