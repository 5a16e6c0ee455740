using Replication.Cluster.Levels;
using Replication.Cluster.Levels.Gates;
using Replication.Cluster.Levels.Gates.Shell;
using Replication.Errors;
using Replication.Geo.Shell;
using Replication.Geo.State;
using Replication.Groups.Shell;
using Replication.Kv;
using Replication.Log.Machine;
using Replication.Primitives;
using Replication.Sessions;
using Replication.Storage.Engine;

namespace Replication.Log.Shell;

/// <summary>Proposes a log's commands, and turns refusals into exceptions. Thread-safe.</summary>
internal sealed class LogWriter(GroupClient group, LogStateMachine machine, LinkedGroup? links, FormatGate? gate)
{
    private readonly FormatWait _format = new(group, gate);

    // Ends when the last write that waits for format 4, or behind such a write, has been proposed or has failed.
    private Task _waiting = Task.CompletedTask;

    public bool IsUpgraded => machine.PublishedHead.Has(Feature.EventStreams);

    public bool SupportsChains => machine.PublishedHead.Has(Feature.ChainedBatches);

    public ChainOrder Chains { get; } = new(group);

    private CompletionReader<LogAppendResult> ResultOf => field ??= (in completion) => ReplyOf(completion).Result;

    /// <summary>Throws if a start or a command was refused for its arguments.</summary>
    public static LogReply Require(LogReply reply, string log, LogStart start) => reply.Status switch
    {
        LogStatus.Trimmed => throw new LogTrimmedException(log, start.Position!.Value, reply.Position),
        LogStatus.BeyondEnd => throw new ArgumentException(
            $"Position {start.Position} lies beyond the end of log '{log}'. Start at {reply.Position} or before.",
            nameof(start)),
        LogStatus.TooManyConsumers => throw new KeyValueStoreException(
            StoreError.TooManyConsumers,
            $"Log '{log}' already has {LogLimits.MaxConsumers} consumers, which is the limit. Delete an unused one."),
        LogStatus.UnknownCursor => throw new KeyValueStoreException(
            StoreError.SessionLost,
            $"The cursor is not in the history of log '{log}', whose last position is {reply.Position}. Nothing was "
            + "committed. Commit the cursor of a record that was read from this log under the current claim."),
        _ => reply,
    };

    /// <summary>Waits briefly for format 4, which a new log is about to get.</summary>
    public async ValueTask<bool> TryUpgradeAsync(CancellationToken cancellationToken) => IsUpgraded
        || (machine.LinkEngine is not null
            && await _format.ReachAsync(Feature.EventStreams, cancellationToken).ConfigureAwait(false));

    /// <summary>Proposes an append, a batch or a trim.</summary>
    public ValueTask<LogAppendResult> WriteAsync(
        byte[] payload, WriteStamp? stamp, bool isBatch, WriteDurability durability,
        CancellationToken cancellationToken) =>
        durability is { Link: null, Rule: null } && !MustWait(isBatch)
            ? group.WriteAsync(payload, stamp, null, ResultOf, cancellationToken)
            : ResultAsync(ProposeAsync(payload, stamp, isBatch ? "a batch" : null, durability, cancellationToken));

    public async ValueTask<LogReply> ExecuteAsync(
        LogControl control, WriteDurability durability, CancellationToken cancellationToken)
    {
        string feature = control.Kind == LogCommandKind.SetRetention ? "retention" : "a named consumer";
        LogReply reply = await ProposeAsync(
            control.ToPayload(), WriteStamp.Ambient, feature, durability, cancellationToken).ConfigureAwait(false);
        return Require(reply, group.Name, control.Start);
    }

    private static async ValueTask<LogAppendResult> ResultAsync(ValueTask<LogReply> reply) =>
        (await reply.ConfigureAwait(false)).Result;

    private static async Task EndAfterAsync(Task earlier, TaskCompletionSource own)
    {
        await earlier.ConfigureAwait(false);
        own.SetResult();
    }

    private bool MustWait(bool needsUpgrade) =>
        (needsUpgrade && !IsUpgraded) || !Volatile.Read(ref _waiting).IsCompleted;

    private ValueTask<LogReply> ProposeAsync(
        byte[] payload, WriteStamp? stamp, string? newFeature, WriteDurability durability,
        CancellationToken cancellationToken) =>
        MustWait(newFeature is not null)
            ? ProposeInOrderAsync(payload, stamp, newFeature, durability, cancellationToken)
            : ProposeNowAsync(payload, stamp, durability, cancellationToken);

    private async ValueTask<LogReply> ProposeInOrderAsync(
        byte[] payload, WriteStamp? stamp, string? newFeature, WriteDurability durability,
        CancellationToken cancellationToken)
    {
        TaskCompletionSource own = new();
        Task earlier = Interlocked.Exchange(ref _waiting, own.Task);
        Task<LogReply> proposed;
        try
        {
            if (newFeature is not null && !await TryUpgradeAsync(cancellationToken).ConfigureAwait(false))
            {
                throw new KeyValueStoreException(StoreError.UpgradePending, machine.LinkEngine is null
                    ? $"Log '{group.Name}' uses a custom engine, and {newFeature} needs the built-in engine."
                    : _format.Explain(Feature.EventStreams, newFeature));
            }

            await earlier.WaitAsync(cancellationToken).ConfigureAwait(false);
            proposed = ProposeNowAsync(payload, stamp, durability, cancellationToken).AsTask();
        }
        catch (QuorumUnavailableException error)
        {
            return new()
            {
                Result = new() { Outcome = WriteOutcome.Rejected, Reason = error.Reason, Leader = error.Leader },
            };
        }
        finally
        {
            _ = EndAfterAsync(earlier, own);
        }

        return await proposed.ConfigureAwait(false);
    }

    private async ValueTask<LogReply> ProposeNowAsync(
        byte[] payload, WriteStamp? stamp, WriteDurability durability, CancellationToken cancellationToken)
    {
        (bool isGeoAcked, bool hasFallback) = (durability.Link is not null, durability.HasFallback);
        Link? link = isGeoAcked
            ? await links!.FindAsync(durability.Link!, hasFallback, cancellationToken).ConfigureAwait(false)
            : null;
        if (isGeoAcked && await links!.FindObstacleAsync(link, hasFallback).ConfigureAwait(false) is { } obstacle)
        {
            return new()
            {
                Result = new()
                {
                    Outcome = WriteAdmission.OutcomeOf(stamp),
                    Reason = RejectReason.CopyRuleUnmet,
                    Detail = obstacle,
                },
            };
        }

        LogReply reply = await group.WriteAsync<LogReply>(payload, stamp, durability.Rule, ReplyOf, cancellationToken)
            .ConfigureAwait(false);

        // A failed condition rests on earlier records, such as the first attempt of a retried batch.
        bool? isMet = isGeoAcked && reply.Result.Outcome is WriteOutcome.Committed or WriteOutcome.ConditionFailed
            ? await links!.ConfirmAsync(link, hasFallback, reply.Reached, cancellationToken).ConfigureAwait(false)
            : true;
        return isMet is not null
            ? reply with { Result = reply.Result with { Durability = durability.Reached(usedFallback: !isMet.Value) } }
            : new()
            {
                Result = reply.Result with
                {
                    Outcome = WriteOutcome.Indeterminate,
                    Position = 0,
                    DataCopies = 0,
                    KeptThrough = 0,
                },
            };
    }

    private LogReply ReplyOf(in ProposalCompletion completion) => LogReply.Read(completion) switch
    {
        { Status: LogStatus.NotPrimary } or { Result.Reason: RejectReason.NotPrimary } => throw links!.Refusal(),
        { Status: LogStatus.UpgradePending } => throw new KeyValueStoreException(
            StoreError.UpgradePending,
            $"Log '{group.Name}' is linked to a cluster that has not finished its upgrade to release 0.3, which "
            + "headers, consumers and retention need. Upgrade that cluster, or delete the link."),
        { Status: LogStatus.Malformed } => throw new ReplicationException(
            $"Log '{group.Name}' could not read the command of entry {completion.Id} and did not execute it."),
        var reply => reply,
    };
}
