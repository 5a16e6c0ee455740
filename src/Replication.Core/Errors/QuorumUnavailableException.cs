using Replication.Raft.Primitives;

namespace Replication;

/// <summary>A read cannot be served at its level now, because no leader reached a majority in time. It is safe to retry
/// on any node.</summary>
public sealed class QuorumUnavailableException : ReplicationException
{
    /// <summary>Creates an error.</summary>
    /// <param name="message">What failed, with which values, and what to do.</param>
    /// <param name="reason">Why the read was not served.</param>
    /// <param name="leader">The known leader; <c>NodeId.None</c> if there is none.</param>
    public QuorumUnavailableException(string message, RejectReason reason, NodeId leader)
        : base(message)
    {
        Reason = reason;
        Leader = leader;
    }

    /// <summary>Gets why the read was not served.</summary>
    public RejectReason Reason { get; }

    /// <summary>Gets the leader that the responding node knows; <c>NodeId.None</c> if it knows none.</summary>
    public NodeId Leader { get; }

    /// <inheritdoc/>
    public override bool IsSafeToRetry => true;

    /// <summary>Gets whether a remote node responded that it is starting, or is empty and waits.</summary>
    internal bool IsNodeStarting { get; init; }
}
