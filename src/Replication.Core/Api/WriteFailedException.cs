namespace Replication;

/// <summary>A write was rejected, its condition failed, or its outcome is unknown.</summary>
/// <param name="outcome">How the write ended.</param>
/// <param name="reason">Why it was rejected, if it was.</param>
public sealed class WriteFailedException(WriteOutcome outcome, RejectReason reason)
    : ReplicationException(Describe(outcome, reason))
{
    private readonly string? _detail;

    internal WriteFailedException(WriteOutcome outcome, RejectReason reason, string? detail)
        : this(outcome, reason) => _detail = detail;

    /// <inheritdoc/>
    public override string Message =>
        _detail is null ? base.Message + Scope : $"{base.Message}{Scope} Last error: {_detail}.";

    /// <summary>Gets sentences that name the affected records, each after a space.</summary>
    internal string? Scope { get; init; }

    /// <summary>Gets how the write ended. An indeterminate write may have taken effect, or may do so later.</summary>
    public WriteOutcome Outcome { get; } = outcome;

    /// <summary>Gets why the write was rejected, if it was.</summary>
    public RejectReason Reason { get; } = reason;

    /// <inheritdoc/>
    public override bool IsSafeToRetry => Outcome != WriteOutcome.Indeterminate;

    private static string Describe(WriteOutcome outcome, RejectReason reason) => (outcome, reason) switch
    {
        (WriteOutcome.ConditionFailed, _) => "The write had no effect: a condition or a size limit was not met.",
        (WriteOutcome.Rejected, RejectReason.NoQuorum or RejectReason.NotLeader) =>
            $"The write was rejected ({reason}) and had no effect. Check the addresses, and that a majority of the "
            + "nodes is running and reachable, then retry.",
        (WriteOutcome.Rejected, RejectReason.CopyRuleUnmet) =>
            $"The write was rejected ({reason}) and had no effect. The members cannot provide the requested "
            + "durability: check their regions, or for GeoAcked the link's status, or choose a lower level.",
        (WriteOutcome.Rejected, _) => $"The write was rejected ({reason}) and had no effect.",
        _ => "The outcome of the write is unknown: it may have taken effect, or may do so later. Retry only if "
            + "repeating it is harmless, or write with the request ids of a session.",
    };
}
