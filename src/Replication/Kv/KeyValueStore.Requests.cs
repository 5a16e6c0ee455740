using Replication.Groups.Shell;
using Replication.Kv.Leases;
using Replication.Kv.Machine;
using Replication.Kv.Shell;
using Replication.Kv.Transactions;
using Replication.Sessions;
using Replication.Storage.Engine.Snapshots;

namespace Replication;

/// <content>The kinds of <see cref="StoreRequest"/>. They validate their arguments and delegate.</content>
public sealed partial class KeyValueStore
{
    /// <inheritdoc/>
    public ValueTask<T> ExecuteAsync<T>(StoreRequest<T> request, CancellationToken cancellationToken = default) =>
        request switch
        {
            StoreRequest.GrantLease r => r.Return<T>(RunAsync(r, cancellationToken)),
            StoreRequest.KeepAlive r => r.Return<T>(RunAsync(r, cancellationToken)),
            StoreRequest.RevokeLease r => r.Return<T>(RunAsync(r, cancellationToken)),
            StoreRequest.GetLease r =>
                r.Return<T>(new LeaseReader(_replica).GetAsync(r.LeaseId, cancellationToken)),
            StoreRequest.ListLeases r =>
                r.Return<T>(new LeaseReader(_replica).ListAsync(r.AfterId, cancellationToken)),
            StoreRequest.OpenSession r => r.Return<T>(
                GroupSessions.OpenAsync(_group, r.Timeout ?? _sessionTimeout, r.BoundId, r.Stamp, cancellationToken)),
            StoreRequest.CloseSession r =>
                r.Return<T>(GroupSessions.CloseAsync(_group, r.Session, r.Stamp, cancellationToken)),
            StoreRequest.CreateIndex r => r.Return<T>(RunAsync(r, cancellationToken)),
            StoreRequest.DropIndex r => r.Return<T>(RunAsync(r, cancellationToken)),
            StoreRequest.Compact r => r.Return<T>(RunAsync(r, cancellationToken)),
            StoreRequest.HoldHistory r => r.Return<T>(RunAsync(r, cancellationToken)),
            StoreRequest.WriteTentative r => r.Return<T>(RunAsync(r, cancellationToken)),
            StoreRequest.GetOutcome r => r.Return<T>(RunAsync(r, cancellationToken)),
            _ => throw StoreRequest.Unknown(request),
        };

    private async ValueTask<LeaseInfo> RunAsync(StoreRequest.GrantLease request, CancellationToken token)
    {
        long ttl = LeaseRow.CheckTtl(request.Ttl);
        StoreCommand command = request.Owner is { } owner
            ? StoreCommand.Of(StoreCommandKind.Grant, ttl, owner.High, owner.Low)
            : StoreCommand.Of(StoreCommandKind.Grant, ttl);
        long id = await LeaseAsync(command, request.Stamp, token).ConfigureAwait(false);
        return new LeaseReader(_replica).Renewed(id, ttl);
    }

    private async ValueTask<LeaseInfo?> RunAsync(StoreRequest.KeepAlive request, CancellationToken token)
    {
        var command = StoreCommand.Of(StoreCommandKind.KeepAlive, request.LeaseId);
        long ttl = await LeaseAsync(command, request.Stamp, token).ConfigureAwait(false);
        return ttl > 0 ? new LeaseReader(_replica).Renewed(request.LeaseId, ttl) : null;
    }

    private async ValueTask<bool> RunAsync(StoreRequest.RevokeLease request, CancellationToken token) =>
        await LeaseAsync(StoreCommand.Of(StoreCommandKind.Revoke, request.LeaseId), request.Stamp, token)
            .ConfigureAwait(false) > 0;

    private async ValueTask<bool> RunAsync(StoreRequest.Compact request, CancellationToken token)
    {
        long revision = request.Revision;
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(revision);
        var command = StoreCommand.Of(StoreCommandKind.Compact, revision);
        await CommitAsync("compact", command, request.Stamp, $"revision {revision}", token).ConfigureAwait(false);
        return true;
    }

    private async ValueTask<bool> RunAsync(StoreRequest.HoldHistory request, CancellationToken token)
    {
        (long holdId, long revision, TimeSpan duration) = request;
        ArgumentOutOfRangeException.ThrowIfLessThan(duration, TimeSpan.Zero);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(
            duration, TimeSpan.FromMilliseconds(KeyValueFormat.MaxUpgradedHoldMilliseconds));
        long milliseconds = (long)Math.Ceiling(duration.TotalMilliseconds);
        var command = StoreCommand.Of(StoreCommandKind.Hold, holdId, revision, milliseconds);
        await _writer.ExecuteAsync(command, request.Stamp, $"revision {revision}", token).ConfigureAwait(false);
        return true;
    }

    private ValueTask<TentativeWrite> RunAsync(StoreRequest.WriteTentative request, CancellationToken token) =>
        Requests.Run(
            "txn", "tentative", (_writer, command: TransactionCodec.ToCommand(request.Transaction, _limits), token),
            static call => call._writer.WriteTentativeAsync(call.command, call.token));

    private async ValueTask<TentativeOutcome> RunAsync(StoreRequest.GetOutcome request, CancellationToken token)
    {
        await _replica.RequireHeadAsync(token).ConfigureAwait(false);
        await StepLoop.LeaveAsync();
        return _replica.Read(_group.Status.AppliedId, (state, applied) =>
            TentativeOutcomes.Find((EngineSnapshot)state, applied, request.Write, _replica.StoreId));
    }

    private ValueTask<long> LeaseAsync(StoreCommand command, WriteStamp? stamp, CancellationToken token) =>
        CommitAsync("lease", command, stamp, "the lease", token);

    private ValueTask<long> CommitAsync(
        string operation, StoreCommand command, WriteStamp? stamp, string subject, CancellationToken token) =>
        Requests.Run(
            operation, RequestTags.Quorum, (_writer, command, stamp, subject, token),
            static call => call._writer.ExecuteAsync(call.command, call.stamp, call.subject, call.token));
}
