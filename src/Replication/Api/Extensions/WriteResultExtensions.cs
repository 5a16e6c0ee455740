using Replication.Hosting;
using Replication.Kv;
using Replication.Log;
using Replication.Primitives;

namespace Replication;

/// <summary>Turns failed writes into exceptions.</summary>
public static class WriteResultExtensions
{
    /// <summary>Returns the result if the write was committed.</summary>
    /// <exception cref="WriteFailedException">The write had any other outcome.</exception>
    public static KeyValueWriteResult EnsureCommitted(this KeyValueWriteResult result) =>
        Ensure(result, result.Outcome, result.Reason, result.Detail);

    /// <inheritdoc cref="EnsureCommitted(KeyValueWriteResult)"/>
    public static LogAppendResult EnsureCommitted(this LogAppendResult result) =>
        Ensure(result, result.Outcome, result.Reason, result.Detail);

    /// <inheritdoc cref="EnsureCommitted(KeyValueWriteResult)"/>
    public static StateMachineResult EnsureCommitted(this StateMachineResult result) =>
        Ensure(result, result.Outcome, result.Reason, result.Detail);

    /// <inheritdoc cref="EnsureCommitted(KeyValueWriteResult)"/>
    public static TransactionResult EnsureCommitted(this TransactionResult result) =>
        Ensure(result ?? throw new ArgumentNullException(nameof(result)), result.Outcome, result.Reason, result.Detail);

    private static T Ensure<T>(T result, WriteOutcome outcome, RejectReason reason, string? detail) =>
        outcome == WriteOutcome.Committed ? result : throw new WriteFailedException(outcome, reason, detail);
}
