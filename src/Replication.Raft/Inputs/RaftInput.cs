using Replication.Raft.Primitives;

namespace Replication.Raft;

/// <summary>An event that the driver passes to <see cref="RaftCore.Step"/>.</summary>
public abstract class RaftInput
{
    private protected RaftInput()
    {
    }
}

/// <summary>Tells the core that its <see cref="RaftOutput.NextDeadline"/> may have passed. It is safe to pass this
/// early.</summary>
public sealed class TimePassed : RaftInput
{
    /// <summary>Gets the only instance.</summary>
    public static TimePassed Instance { get; } = new();
}

/// <summary>A message has arrived. It must be addressed to this node.</summary>
/// <param name="message">The message, with the headers of its entries.</param>
public sealed class MessageReceived(RaftMessage message) : RaftInput
{
    /// <summary>Gets the message.</summary>
    public RaftMessage Message { get; } = message;
}

/// <summary>Asks the leader to append entries. <see cref="RaftOutput.Proposal"/> says whether it did.</summary>
/// <remarks>The driver may reuse one instance.</remarks>
public sealed class Propose : RaftInput
{
    /// <summary>Gets or sets the headers of the proposed entries, in order; their terms are ignored.</summary>
    public ReadOnlyMemory<EntryHeader> Entries { get; set; }
}

/// <summary>Tells the core that all output up to a <see cref="RaftOutput.PersistSequence"/> is durable.</summary>
/// <param name="sequence">The sequence. It must not decrease.</param>
public sealed class Persisted(long sequence) : RaftInput
{
    /// <summary>Gets the sequence.</summary>
    public long Sequence { get; } = sequence;
}

/// <summary>The driver sent fewer entries than an AppendEntries with MayShorten named.</summary>
/// <remarks>
/// Given right after the step that named them, before any other input. It may be given as well when nothing was cut:
/// the core then sends on without waiting for an answer.
/// </remarks>
/// <param name="to">The receiver.</param>
/// <param name="lastIndex">The last index that was really sent.</param>
public sealed class EntriesSent(NodeId to, LogIndex lastIndex) : RaftInput
{
    /// <summary>Gets the receiver.</summary>
    public NodeId To { get; } = to;

    /// <summary>Gets the last index that was really sent.</summary>
    public LogIndex LastIndex { get; } = lastIndex;
}

/// <summary>The connection to a peer broke: what is in flight to it may be lost.</summary>
/// <param name="peer">The peer.</param>
internal sealed class PeerDisconnected(NodeId peer) : RaftInput
{
    /// <summary>Gets the peer.</summary>
    public NodeId Peer { get; } = peer;

    /// <summary>Gets whether the peer closed the connection: most likely its process is gone. A group without leases
    /// doesn't wait for an election timeout then.</summary>
    public bool HasClosed { get; init; }
}

/// <summary>Asks for the index of a linearizable read. One request may serve many waiting reads.</summary>
/// <param name="readId">The driver's id for the request. It must increase.</param>
public sealed class ReadRequested(long readId) : RaftInput
{
    /// <summary>Gets the driver's id for the request.</summary>
    public long ReadId { get; } = readId;
}

/// <summary>Asks the leader to hand its leadership over (Raft thesis §3.10). Other nodes ignore it.</summary>
/// <param name="target">The new leader; <see cref="NodeId.None"/> for the most up-to-date voter.</param>
public sealed class TransferLeadership(NodeId target) : RaftInput
{
    /// <summary>Gets the new leader.</summary>
    public NodeId Target { get; } = target;
}

/// <summary>This node's disk has finished nothing for an election timeout. Ignored by a node that doesn't
/// lead.</summary>
/// <remarks>A leader appends a no-op. It hands over if that is not durable here
/// <see cref="RaftConfig.ElectionTimeoutMax"/> after it was on a voter. May be given again while the disk
/// hangs.</remarks>
internal sealed class DiskHung : RaftInput
{
    /// <summary>Gets the only instance.</summary>
    public static DiskHung Instance { get; } = new();
}

/// <summary>This node has stood still, as for a garbage collection; given before what came meanwhile.</summary>
/// <remarks>From then on it bears the silence of its leader, or of its followers, for twice as much longer, and by two
/// <see cref="RaftConfig.ElectionTimeoutMax"/> at most. That fades to nothing over a hundred of them. The step changes
/// no deadline.</remarks>
/// <param name="duration">For how long; zero or less changes nothing.</param>
internal sealed class Stalled(TimeSpan duration) : RaftInput
{
    /// <summary>Gets for how long.</summary>
    public TimeSpan Duration { get; } = duration;
}

/// <summary>Asks the leader to change the members (Raft thesis §4.3). <see cref="RaftOutput.Proposal"/> says whether it
/// did.</summary>
/// <remarks>A change of learners takes one entry. A change of voters uses joint consensus, which the leader completes
/// by itself. A new voter must first catch up as a learner.</remarks>
/// <param name="members">All members after the change, with at least one voter.</param>
public sealed class ChangeMembership(Membership members) : RaftInput
{
    /// <summary>Gets the members.</summary>
    public Membership Members { get; } = members;
}

/// <summary>Tells the core that a leader's snapshot has durably replaced the state machine.</summary>
/// <param name="id">The last entry that the snapshot includes. It must be committed.</param>
/// <param name="membership">The members at that entry.</param>
public sealed class SnapshotInstalled(LogId id, Membership membership) : RaftInput
{
    /// <summary>Gets the last entry that the snapshot includes.</summary>
    public LogId Id { get; } = id;

    /// <summary>Gets the members at that entry.</summary>
    public Membership Membership { get; } = membership;
}

/// <summary>Tells the core that a transfer from <see cref="RaftOutput.SnapshotsWanted"/> has ended, with or without
/// success.</summary>
/// <param name="peer">The follower.</param>
public sealed class SnapshotEnded(NodeId peer) : RaftInput
{
    /// <summary>Gets the follower.</summary>
    public NodeId Peer { get; } = peer;
}

/// <summary>The driver removed a prefix of the log.</summary>
/// <param name="upTo">The last index removed; at most the applied index.</param>
public sealed class Compacted(LogIndex upTo) : RaftInput
{
    /// <summary>Gets the last index removed.</summary>
    public LogIndex UpTo { get; } = upTo;
}
