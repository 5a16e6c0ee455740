namespace Replication.Invoking;

/// <summary>Reads the outcome of one type of write result, and creates a result for a write that has none.</summary>
internal sealed record OutcomeShape<T>(
    Func<T, (WriteOutcome Outcome, RejectReason Reason)> OutcomeOf, Func<WriteOutcome, RejectReason, T> Failed)
{
    public T Rejected(RejectReason reason) => Failed(WriteOutcome.Rejected, reason);
}

/// <summary>The result types of writes.</summary>
internal static class OutcomeShape
{
    public static readonly OutcomeShape<KeyValueWriteResult> Batch = new(
        result => (result.Outcome, result.Reason),
        (outcome, reason) => new() { Outcome = outcome, Reason = reason, Operations = [], FailedAt = -1 });

    public static readonly OutcomeShape<TransactionResult> Transaction = new(
        result => (result.Outcome, result.Reason),
        (outcome, reason) => new() { Outcome = outcome, Reason = reason });

    public static readonly OutcomeShape<LogAppendResult> Append = new(
        result => (result.Outcome, result.Reason),
        (outcome, reason) => new() { Outcome = outcome, Reason = reason });
}
