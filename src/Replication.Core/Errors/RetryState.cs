namespace Replication.Errors;

/// <summary>What a call does, and so when it may be repeated.</summary>
internal enum CallKind
{
    /// <summary>Changes nothing.</summary>
    Read,

    /// <summary>A read that any replica serves by itself, so the nearest one is asked first.</summary>
    LocalRead,

    /// <summary>A write that would take effect twice. It is repeated only if it certainly had no effect.</summary>
    Write,

    /// <summary>A write that has a stamp or a request id, or is harmless to repeat.</summary>
    RepeatableWrite,
}

/// <summary>How one attempt failed.</summary>
internal enum AttemptFailure
{
    /// <summary>It had no effect, and may succeed later or elsewhere.</summary>
    Transient,

    /// <summary>It had no effect, and another attempt would end in the same way.</summary>
    Permanent,

    /// <summary>It had no effect because its stamp is too old, from another history, or not supported.</summary>
    StampRefused,

    /// <summary>It may have been executed, or may still be.</summary>
    Unknown,

    /// <summary>The write may have been executed, and another attempt would not tell either.</summary>
    Undecidable,
}

/// <summary>What follows a failed attempt.</summary>
internal enum RetryStep
{
    /// <summary>Send the same request again.</summary>
    Retry,

    /// <summary>No attempt had an effect. Send the write again with a new stamp, or without one.</summary>
    Restamp,

    /// <summary>Report the failure. No attempt had an effect.</summary>
    Reject,

    /// <summary>Report an unknown outcome, however the last attempt ended.</summary>
    Indeterminate,
}

/// <summary>Decides whether one call is repeated. Its driver classifies failures, chooses nodes and reads the clock.
/// </summary>
/// <remarks>This is a mutable value. Keep it in one local variable or field.</remarks>
/// <param name="timeout">The time for all attempts together.</param>
internal struct RetryState(TimeSpan timeout)
{
    /// <summary>Gets whether any attempt of a write may have been executed.</summary>
    public bool MayHaveExecuted { readonly get; private set; }

    /// <summary>Tells whether a replica refused a call only because leadership or the replica itself moves.</summary>
    public static bool IsHandover(RejectReason reason) =>
        reason is RejectReason.NotLeader or RejectReason.TransferInProgress or RejectReason.Stopping;

    /// <summary>Gets the time for the next attempt or pause. It is never negative.</summary>
    public readonly TimeSpan Remaining(TimeSpan elapsed) => elapsed < timeout ? timeout - elapsed : TimeSpan.Zero;

    /// <summary>Records a failed attempt. Calling it again after a pause checks the deadline again.</summary>
    /// <param name="kind">The kind of the request that the attempt carried.</param>
    /// <param name="failure">How the attempt failed.</param>
    /// <param name="elapsed">The time since the call began.</param>
    public RetryStep After(CallKind kind, AttemptFailure failure, TimeSpan elapsed)
    {
        MayHaveExecuted |= failure is AttemptFailure.Unknown or AttemptFailure.Undecidable
            && kind is CallKind.Write or CallKind.RepeatableWrite;
        if (MayHaveExecuted)
        {
            // A refusal says nothing about an earlier attempt, and a new stamp would not match its record.
            bool mayResend = kind == CallKind.RepeatableWrite && elapsed < timeout
                && failure is AttemptFailure.Transient or AttemptFailure.Unknown;
            return mayResend ? RetryStep.Retry : RetryStep.Indeterminate;
        }

        // An attempt that the deadline cuts short would replace this refusal with an unknown outcome.
        TimeSpan needed = failure == AttemptFailure.Unknown ? TimeSpan.Zero : timeout / 10;
        return failure == AttemptFailure.Permanent || Remaining(elapsed) <= needed ? RetryStep.Reject
            : failure == AttemptFailure.StampRefused ? RetryStep.Restamp
            : RetryStep.Retry;
    }
}
