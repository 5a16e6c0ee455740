using System.Runtime.CompilerServices;
using Replication.Hosting;

namespace Replication;

/// <summary>Turns the outcome of a <c>Try…Async</c> write, or a failed condition, into an exception.</summary>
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

    /// <summary>Makes a write throw unless it commits.</summary>
    internal static ValueTask<KeyValueWriteResult> OrThrow(this ValueTask<KeyValueWriteResult> write) =>
        CheckAsync(write, static result => result.EnsureCommitted());

    /// <inheritdoc cref="OrThrow(ValueTask{KeyValueWriteResult})"/>
    internal static ValueTask<LogAppendResult> OrThrow(this ValueTask<LogAppendResult> write) =>
        CheckAsync(write, static result => result.EnsureCommitted());

    /// <inheritdoc cref="OrThrow(ValueTask{KeyValueWriteResult})"/>
    internal static ValueTask<StateMachineResult> OrThrow(this ValueTask<StateMachineResult> write) =>
        CheckAsync(write, static result => result.EnsureCommitted());

    /// <inheritdoc cref="OrThrow(ValueTask{KeyValueWriteResult})"/>
    internal static ValueTask<TransactionResult> OrThrow(this ValueTask<TransactionResult> write) =>
        CheckAsync(write, static result => result.EnsureCommitted());

    /// <summary>Makes a write throw unless it commits or one of the caller's conditions fails.</summary>
    /// <remarks>A size limit also gives ConditionFailed, but a caller that set no condition does not look for that.
    /// </remarks>
    internal static ValueTask<KeyValueWriteResult> OrThrowUnlessConditionFailed(
        this ValueTask<KeyValueWriteResult> write) =>
        CheckAsync(write, static result => result.Outcome == WriteOutcome.ConditionFailed
            && result.Failure is not (KeyValueFailure.ValueTooLarge or KeyValueFailure.ResultTooLarge)
                ? result
                : result.EnsureCommitted());

    /// <summary>Makes a write throw unless it commits or its condition fails.</summary>
    internal static ValueTask<LogAppendResult> OrThrowUnlessConditionFailed(this ValueTask<LogAppendResult> write) =>
        CheckAsync(
            write, static result => result.Outcome == WriteOutcome.ConditionFailed ? result : result.EnsureCommitted());

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    private static async ValueTask<T> CheckAsync<T>(ValueTask<T> write, Func<T, T> check) =>
        check(await write.ConfigureAwait(false));

    private static T Ensure<T>(T result, WriteOutcome outcome, RejectReason reason, string? detail) =>
        outcome == WriteOutcome.Committed ? result : throw new WriteFailedException(outcome, reason, detail);
}
