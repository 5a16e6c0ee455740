using Replication.Raft.Primitives;

namespace Replication.Raft;

/// <summary>A message between the cores of one group on two nodes.</summary>
public abstract record RaftMessage
{
    private protected RaftMessage()
    {
    }

    /// <summary>Gets the sender.</summary>
    public required NodeId From { get; init; }

    /// <summary>Gets the receiver.</summary>
    public required NodeId To { get; init; }

    /// <summary>Gets the sender's term. In a pre-vote request, it is the term in which the sender would
    /// campaign.</summary>
    public required Term Term { get; init; }
}
