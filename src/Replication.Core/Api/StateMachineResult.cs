using Replication.Primitives;
using Replication.Raft.Primitives;

namespace Replication.Hosting;

/// <summary>How a command of a user's state machine ended.</summary>
public readonly record struct StateMachineResult
{
    /// <summary>Gets the outcome; never ConditionFailed, which is for the machine to say in its result.</summary>
    public WriteOutcome Outcome { get; init; }

    /// <summary>Gets why it was rejected.</summary>
    public RejectReason Reason { get; init; }

    /// <summary>Gets the last error of a remote write that failed, such as a refused connection; or null.</summary>
    public string? Detail { get; internal init; }

    /// <summary>Gets the leader as far as known; none if not.</summary>
    public NodeId Leader { get; init; }

    /// <summary>Gets the entry: where it was executed, or, if indeterminate, where it may stand (zero if
    /// unknown).</summary>
    public LogId Id { get; init; }

    /// <summary>Gets the log time of that entry if committed.</summary>
    public HybridTimestamp Timestamp { get; init; }

    /// <summary>Gets on how many nodes that may lead the entry was known to be durable when it was answered, if
    /// committed; 0 if the node that answered did not lead any more.</summary>
    public int DataCopies { get; init; }

    /// <summary>Gets what the machine returned if committed.</summary>
    public ReadOnlyMemory<byte> Result { get; init; }
}
