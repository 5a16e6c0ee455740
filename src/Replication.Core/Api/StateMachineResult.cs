using Replication.Raft.Primitives;

namespace Replication.Hosting;

/// <summary>The result of a command to a custom state machine.</summary>
public readonly record struct StateMachineResult
{
    /// <summary>Gets the outcome. It is never ConditionFailed: a machine reports such failures in
    /// <see cref="Result"/>.</summary>
    public WriteOutcome Outcome { get; init; }

    /// <summary>Gets why it was rejected.</summary>
    public RejectReason Reason { get; init; }

    /// <summary>Gets the last error of a remote write that failed, such as a refused connection; or null.</summary>
    public string? Detail { get; internal init; }

    /// <summary>Gets the leader that the responding node knows; <c>NodeId.None</c> if it knows none.</summary>
    public NodeId Leader { get; init; }

    /// <summary>Gets the command's entry in the Raft log. For an indeterminate command, it is the entry that may
    /// commit, or zero if unknown.</summary>
    public LogId Id { get; init; }

    /// <summary>Gets the log time of that entry if committed.</summary>
    public HybridTimestamp Timestamp { get; init; }

    /// <summary>Gets how many voters with data had flushed a committed command when it was acknowledged; 0 if the
    /// responding node was no longer the leader.</summary>
    public int DataCopies { get; init; }

    /// <summary>Gets what the machine returned if committed.</summary>
    public ReadOnlyMemory<byte> Result { get; init; }
}
