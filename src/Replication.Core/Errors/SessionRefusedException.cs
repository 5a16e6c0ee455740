using Replication.Raft.Primitives;

namespace Replication;

/// <summary>A client session could not be opened. It is safe to retry, because an unused session expires.</summary>
public sealed class SessionRefusedException : ReplicationException
{
    /// <summary>Creates an error.</summary>
    /// <param name="message">What failed, with which values, and what to do.</param>
    /// <param name="reason">Why the session was refused.</param>
    /// <param name="leader">The known leader; <c>NodeId.None</c> if there is none.</param>
    public SessionRefusedException(string message, RejectReason reason, NodeId leader)
        : base(message)
    {
        Reason = reason;
        Leader = leader;
    }

    /// <summary>Gets why the session was refused; <see cref="RejectReason.None"/> if the response was lost.</summary>
    public RejectReason Reason { get; }

    /// <summary>Gets the leader that the responding node knows; <c>NodeId.None</c> if it knows none.</summary>
    public NodeId Leader { get; }

    /// <inheritdoc/>
    public override bool IsSafeToRetry => true;
}
