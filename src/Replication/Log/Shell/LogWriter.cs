using Replication.Geo.Shell;
using Replication.Geo.State;
using Replication.Groups.Shell;
using Replication.Log.Machine;
using Replication.Sessions;

namespace Replication.Log.Shell;

/// <summary>Proposes a log's commands, and turns refusals into exceptions. Thread-safe.</summary>
internal sealed class LogWriter(GroupClient group, LogStateMachine machine, LinkedGroup? links)
{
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

    /// <summary>Proposes an append, a batch or a trim.</summary>
    public ValueTask<LogAppendResult> WriteAsync(
        ReadOnlyMemory<byte> payload, WriteStamp? stamp, bool isBatch, WriteDurability durability,
        CancellationToken cancellationToken) =>
        durability is { Link: null, Rule: null } && (!isBatch || machine.LinkEngine is not null)
            ? group.WriteAsync(payload, stamp, null, ResultOf, cancellationToken)
            : ResultAsync(ProposeAsync(payload, stamp, isBatch ? "a batch" : null, durability, cancellationToken));

    public async ValueTask<LogReply> ExecuteAsync(
        LogControl control, WriteStamp? stamp, WriteDurability durability, CancellationToken cancellationToken)
    {
        string feature = control.Kind == LogCommandKind.SetRetention ? "retention" : "a named consumer";
        LogReply reply = await ProposeAsync(
            control.ToPayload(), stamp, feature, durability, cancellationToken).ConfigureAwait(false);
        return Require(reply, group.Name, control.Start);
    }

    private static async ValueTask<LogAppendResult> ResultAsync(ValueTask<LogReply> reply) =>
        (await reply.ConfigureAwait(false)).Result;

    private async ValueTask<LogReply> ProposeAsync(
        ReadOnlyMemory<byte> payload, WriteStamp? stamp, string? builtInFeature, WriteDurability durability,
        CancellationToken cancellationToken)
    {
        if (builtInFeature is not null && machine.LinkEngine is null)
        {
            throw new KeyValueStoreException(
                StoreError.UpgradePending,
                $"Log '{group.Name}' uses a custom engine, and {builtInFeature} needs the built-in engine.");
        }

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
            $"Log '{group.Name}' is linked to a cluster that is not known to have release 0.5, which headers, "
            + "consumers and retention need. Upgrade and connect that cluster, or delete the link."),
        { Status: LogStatus.Malformed } => throw new ReplicationException(
            $"Log '{group.Name}' could not read the command of entry {completion.Id} and did not execute it."),
        var reply => reply,
    };
}
