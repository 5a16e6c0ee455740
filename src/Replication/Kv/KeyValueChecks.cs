using Replication.Errors;
using Replication.Kv.Machine;
using Replication.StateMachines;

namespace Replication.Kv;

/// <summary>What a store lets through, and how it reads what came back.</summary>
internal static class KeyValueChecks
{
    /// <returns>The bytes of the command.</returns>
    /// <exception cref="ArgumentException">Names the limit and the value that passes it.</exception>
    public static int Check(ReadOnlySpan<KeyValueOperation> operations, KeyValueLimits limits)
    {
        if (operations.IsEmpty)
        {
            throw new ArgumentException("The batch has no operation.");
        }

        if (operations.Length > limits.BatchOperationsMax)
        {
            throw new ArgumentException(
                $"The batch has {operations.Length} operations; BatchOperationsMax is {limits.BatchOperationsMax}. "
                    + "Split the batch.");
        }

        for (int i = 0; i < operations.Length; i++)
        {
            KeyValueOperation operation = operations[i];
            KeyChecks.CheckKey(operation.Key, limits, operations.Length == 1 ? -1 : i);
            if (operation.Value.Length > limits.ValueBytesMax)
            {
                throw new ArgumentException(
                    $"The value{KeyChecks.At(operations.Length == 1 ? -1 : i)} has {operation.Value.Length} bytes; " +
                    SizeLimits.OfValue("value", operation.Value.Length, limits.ValueBytesMax));
            }

            if (operation.Version.Value < 0)
            {
                throw new ArgumentException(
                    $"The version{KeyChecks.At(i)} is {operation.Version}; it must be at least 0.");
            }
        }

        int size = KeyValueCommandCodec.SizeBytes(operations, limits.ValueBytesMax);
        if (size > limits.BatchBytesMax)
        {
            throw new ArgumentException(operations.Length == 1
                ? $"The write has {size} bytes encoded; BatchBytesMax is {limits.BatchBytesMax}, and limits single "
                    + "writes too. Split the value, or raise the limit on every node."
                : $"The batch has {size} bytes encoded; BatchBytesMax is {limits.BatchBytesMax}. Split the batch, or "
                    + "use RequireVersion instead of comparing a large value.");
        }

        return size;
    }

    /// <summary>Turns what a group answered into what a store answers.</summary>
    public static KeyValueWriteResult ResultOf(in ProposalCompletion completion, string store, long storeId)
    {
        if (completion.Outcome != WriteOutcome.Committed)
        {
            return Undone(completion);
        }

        CommandResult result = CommandResult.Read(completion);
        if (!result.IsApplied)
        {
            return Undone(completion) with { Outcome = WriteOutcome.Rejected, Reason = result.Reason };
        }

        StoreResult.ThrowIfRefused(store, result);
        KeyValueStatus status = KeyValueResultCodec.Read(
            result.Body, out int position, out IReadOnlyList<KeyValueOperationResult> operations, out bool hasTrailer);
        bool isDone = status == KeyValueStatus.Done;
        KeyValueFailure failure = isDone ? KeyValueFailure.None : FailureOf(status, completion);
        return new KeyValueWriteResult
        {
            Outcome = isDone ? WriteOutcome.Committed : WriteOutcome.ConditionFailed,
            Leader = completion.Leader,
            Id = result.Id,
            DataCopies = completion.DataCopies,
            Operations = operations,
            FailedAt = position,
            Failure = failure,
            Position = hasTrailer ? StoreResult.PositionOf(result, storeId) : default,
        };
    }

    private static KeyValueWriteResult Undone(in ProposalCompletion completion) => new()
    {
        Outcome = completion.Outcome,
        Reason = completion.Reason,
        Leader = completion.Leader,
        Id = completion.Id,
        Operations = [],
        FailedAt = -1,
    };

    private static KeyValueFailure FailureOf(KeyValueStatus status, in ProposalCompletion completion) => status switch
    {
        KeyValueStatus.ConditionFailed => KeyValueFailure.Condition,
        KeyValueStatus.ValueTooLarge => KeyValueFailure.ValueTooLarge,
        KeyValueStatus.ResultTooLarge => KeyValueFailure.ResultTooLarge,
        _ => throw new ReplicationException(
            $"The store could not read the command of entry {completion.Id} and did not execute it."),
    };
}
