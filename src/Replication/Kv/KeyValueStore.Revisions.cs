using Replication.Codecs;
using Replication.Geo.Shell;
using Replication.Groups.Shell;
using Replication.Kv;
using Replication.Kv.Leases;
using Replication.Kv.Machine;
using Replication.Kv.Shell;
using Replication.Kv.Transactions;
using Replication.Primitives;
using Replication.StateMachines;
using Replication.Storage.Engine.Snapshots;

namespace Replication;

/// <content>The operations that need revisions. They validate their arguments and delegate.</content>
public sealed partial class KeyValueStore
{
    /// <inheritdoc/>
    public ValueTask<ChangeBatch> ReadChangesAsync(ChangeQuery query, CancellationToken cancellationToken = default) =>
        Routed is { } routed ? routed.ReadChangesAsync(query, cancellationToken)
        : _feed.ReadAsync(ChangeQuery.Validated(query), cancellationToken);

    /// <inheritdoc/>
    public IAsyncEnumerable<ChangeBatch> WatchAsync(ChangeQuery query, CancellationToken cancellationToken = default) =>
        _routed?.WatchAsync(ChangeQuery.Validated(query), cancellationToken)
        ?? _watches.WatchAsync(ChangeQuery.Validated(query), cancellationToken);

    /// <inheritdoc/>
    public ValueTask<TransactionResult> TryCommitAsync(
        KeyValueTransaction transaction, CommitOptions options = default,
        CancellationToken cancellationToken = default)
    {
        if (Routed is { } routed)
        {
            return routed.TryCommitAsync(transaction, WithOwnRule(options), cancellationToken);
        }

        StoreCommand command = TransactionCodec.ToCommand(transaction, _limits);
        options = WithOwnRule(options);
        return Requests.Run(
            "txn", RequestTags.Of(options.Durability),
            (_replica, _writer, command, transaction, options, token: cancellationToken),
            static call => call.options.Durability.Link is null
                ? call._writer.CommitAsync(call.command, call.options, call.token)
                : new GeoAckedWriter(call._replica, call._writer)
                    .CommitAsync(call.command, call.transaction, call.options, call.token),
            static result => result.Outcome == WriteOutcome.Committed && !result.Succeeded
                ? RequestTags.ConditionFailed
                : RequestTags.Of(result.Outcome));
    }

    /// <inheritdoc/>
    public ValueTask<KeyValueWriteResult> TryCommitBatchAsync(
        KeyValueBatch batch, CommitOptions options, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(batch);
        if (Routed is { } routed)
        {
            return routed.TryCommitBatchAsync(batch, WithOwnRule(options), cancellationToken);
        }

        // Format 1 works without revisions and can be merged. A retry must have the same bytes on every node, though.
        bool mayVary = options.Request.IsNone && (options.Request.Stamp is not { Writer: not 0 }
            || batch.AsSpan() is [{ Kind: KeyValueOperationKind.Put }]);
        if (options.Durability.Link is null
            && (options.Session is not { IsEmpty: false } token || (mayVary && _writer.Follows(token))))
        {
            return (options.Durability.Rule is { } rule ? WithAcknowledgement(rule) : this)
                .WriteAsync(batch.AsSpan(), options.Request, cancellationToken);
        }

        KeyValueChecks.Check(batch.AsSpan(), _limits);
        byte[] plain = KeyValueCommandCodec.ToPayload(
            CommandEnvelope.ForCommand(default), batch.AsSpan(), _limits.ValueBytesMax, new ExactBufferWriter());
        StoreCommand command = new(StoreCommandKind.Batch, plain.AsMemory(CommandEnvelope.Plain.Length));
        options = WithOwnRule(options);
        return Requests.Run(
            "write", RequestTags.Of(options.Durability),
            (_replica, _writer, command, batch, options, token: cancellationToken),
            static call => call.options.Durability.Link is null
                ? call._writer.CommitBatchAsync(call.command, call.options, call.token)
                : new GeoAckedWriter(call._replica, call._writer)
                    .CommitAsync(call.command, call.batch, call.options, call.token),
            static result => RequestTags.Of(result.Outcome));
    }

    /// <inheritdoc/>
    public ValueTask<TentativeWrite> WriteTentativeAsync(
        KeyValueTransaction transaction, CancellationToken cancellationToken = default) =>
        Routed is { } routed ? routed.WriteTentativeAsync(transaction, cancellationToken)
        : Requests.Run(
            "txn", "tentative", (_writer, command: TransactionCodec.ToCommand(transaction, _limits), cancellationToken),
            static call => call._writer.WriteTentativeAsync(call.command, call.cancellationToken));

    /// <inheritdoc/>
    public async ValueTask<TentativeOutcome> GetOutcomeAsync(
        TentativeWrite write, CancellationToken cancellationToken = default)
    {
        if (Routed is { } routed)
        {
            return await routed.GetOutcomeAsync(write, cancellationToken).ConfigureAwait(false);
        }

        await _replica.RequireHeadAsync(cancellationToken).ConfigureAwait(false);
        await StepLoop.LeaveAsync();
        return _replica.Read(_group.Status.AppliedId, (state, applied) =>
            TentativeOutcomes.Find((EngineSnapshot)state, applied, write, _replica.StoreId));
    }

    /// <inheritdoc/>
    public async ValueTask CompactAsync(long revision, CancellationToken cancellationToken = default)
    {
        if (Routed is { } routed)
        {
            await routed.CompactAsync(revision, cancellationToken).ConfigureAwait(false);
            return;
        }

        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(revision);
        var command = StoreCommand.Of(StoreCommandKind.Compact, revision);
        await ExecuteAsync("compact", command, $"revision {revision}", cancellationToken).ConfigureAwait(false);
    }

    /// <inheritdoc/>
    public async ValueTask HoldHistoryAsync(
        long holdId, long revision, TimeSpan duration, CancellationToken cancellationToken = default)
    {
        if (Routed is { } routed)
        {
            await routed.HoldHistoryAsync(holdId, revision, duration, cancellationToken).ConfigureAwait(false);
            return;
        }

        ArgumentOutOfRangeException.ThrowIfLessThan(duration, TimeSpan.Zero);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(
            duration, TimeSpan.FromMilliseconds(KeyValueFormat.MaxUpgradedHoldMilliseconds));
        long milliseconds = (long)Math.Ceiling(duration.TotalMilliseconds);
        var command = StoreCommand.Of(StoreCommandKind.Hold, holdId, revision, milliseconds);
        await _writer.ExecuteAsync(command, $"revision {revision}", cancellationToken).ConfigureAwait(false);
    }

    /// <inheritdoc/>
    public async ValueTask<LeaseInfo> GrantLeaseAsync(TimeSpan ttl, CancellationToken cancellationToken = default)
    {
        if (Routed is { } routed)
        {
            return await routed.GrantLeaseAsync(ttl, cancellationToken).ConfigureAwait(false);
        }

        long milliseconds = LeaseRow.CheckTtl(ttl);
        long id = await LeaseAsync(StoreCommandKind.Grant, milliseconds, cancellationToken).ConfigureAwait(false);
        return Renewed(id, milliseconds);
    }

    /// <inheritdoc/>
    public async ValueTask<LeaseInfo?> KeepAliveAsync(long leaseId, CancellationToken cancellationToken = default)
    {
        if (Routed is { } routed)
        {
            return await routed.KeepAliveAsync(leaseId, cancellationToken).ConfigureAwait(false);
        }

        long ttl = await LeaseAsync(StoreCommandKind.KeepAlive, leaseId, cancellationToken).ConfigureAwait(false);
        return ttl > 0 ? Renewed(leaseId, ttl) : null;
    }

    /// <inheritdoc/>
    public async ValueTask<bool> RevokeLeaseAsync(long leaseId, CancellationToken cancellationToken = default) =>
        Routed is { } routed ? await routed.RevokeLeaseAsync(leaseId, cancellationToken).ConfigureAwait(false)
        : await LeaseAsync(StoreCommandKind.Revoke, leaseId, cancellationToken).ConfigureAwait(false) > 0;

    /// <inheritdoc/>
    public ValueTask<LeaseInfo?> GetLeaseAsync(long leaseId, CancellationToken cancellationToken = default) =>
        Routed is { } routed ? routed.GetLeaseAsync(leaseId, cancellationToken)
        : new LeaseReader(_replica).GetAsync(leaseId, cancellationToken);

    /// <inheritdoc/>
    public ValueTask<IReadOnlyList<LeaseSummary>> ListLeasesAsync(
        long afterId = 0, CancellationToken cancellationToken = default) =>
        Routed is { } routed ? routed.ListLeasesAsync(afterId, cancellationToken)
        : new LeaseReader(_replica).ListAsync(afterId, cancellationToken);

    /// <summary>Connects the store to other clusters; null if its engine cannot have links. Called once.</summary>
    internal LinkedGroup? AttachLinks(LinkEnvironment environment, CancellationToken stop)
    {
        if (_replica.Duties?.Machine is { RevisionEngine: { } engine, Guard: { } guard } machine)
        {
            StoreLinkData data = new(this, _replica, _writer);
            _replica.Links = new LinkedGroup(new LinkedReplica(_group, engine, data, guard, environment), stop);
            machine.Published += _replica.Links.Published;
        }

        return _replica.Links;
    }

    /// <summary>Grants a lease and records its owner in the same log entry.</summary>
    internal async ValueTask<LeaseInfo> GrantBoundLeaseAsync(
        TimeSpan ttl, OwnerId owner, CancellationToken cancellationToken)
    {
        long milliseconds = LeaseRow.CheckTtl(ttl);
        var command = StoreCommand.Of(StoreCommandKind.Grant, milliseconds, owner.High, owner.Low);
        long id = await ExecuteAsync("lease", command, "the lease", cancellationToken).ConfigureAwait(false);
        return Renewed(id, milliseconds);
    }

    /// <summary>Ends all watches, because the host stops or the store was removed.</summary>
    internal void EndWatches(Exception reason) => _watches.Dispatcher.End(reason);

    internal void WakeWatches() => _watches.Recheck();

    private LeaseInfo Renewed(long id, long ttl) => new LeaseReader(_replica).Renewed(id, ttl);

    private ValueTask<long> LeaseAsync(StoreCommandKind kind, long argument, CancellationToken cancellationToken) =>
        ExecuteAsync("lease", StoreCommand.Of(kind, argument), "the lease", cancellationToken);

    private ValueTask<long> ExecuteAsync(
        string operation, StoreCommand command, string subject, CancellationToken cancellationToken) => Requests.Run(
            operation, RequestTags.Quorum, (_writer, command, subject, cancellationToken),
            static call => call._writer.ExecuteAsync(call.command, call.subject, call.cancellationToken));

    private CommitOptions WithOwnRule(CommitOptions options) => options.Durability.Link is not null
        ? options
        : options with { Durability = new WriteDurability(options.Durability.Rule ?? _acknowledgement) };
}
