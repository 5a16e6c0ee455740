using Replication.Raft.Primitives;

namespace Replication.Raft;

/// <summary>The state of a <see cref="RaftCore"/> at one moment.</summary>
public readonly record struct RaftStatus
{
    /// <summary>Gets the role.</summary>
    public RaftRole Role { get; init; }

    /// <summary>Gets the current term.</summary>
    public Term CurrentTerm { get; init; }

    /// <summary>Gets who got this node's vote in the current term.</summary>
    public NodeId VotedFor { get; init; }

    /// <summary>Gets the leader of the current term; none if unknown.</summary>
    public NodeId Leader { get; init; }

    /// <summary>Gets the commit index.</summary>
    public LogIndex CommitIndex { get; init; }

    /// <summary>Gets the end of the log, durable or not.</summary>
    public LogId LastLogId { get; init; }

    /// <summary>Gets the last index that is durable on this node's own disk.</summary>
    public LogIndex DurableIndex { get; init; }

    /// <summary>Gets the last index removed by compaction.</summary>
    public LogIndex CompactedIndex { get; init; }

    /// <summary>Gets the index up to which, according to the leader, every member has the log.</summary>
    public LogIndex CompactionFloor { get; init; }

    /// <summary>Gets the node that leadership is being handed to; none if it isn't.</summary>
    public NodeId TransferTarget { get; init; }

    /// <summary>Gets the latest membership in the log, committed or not.</summary>
    public Membership Membership { get => field ?? Membership.None; init; }

    /// <summary>Gets the index of that membership's entry, or <see cref="CompactedIndex"/> if the entry was
    /// compacted.</summary>
    public LogIndex MembershipIndex { get; init; }

    /// <summary>Gets when this leader's lease ends; zero if it has none.</summary>
    /// <remarks>Until then, the state at <see cref="CommitIndex"/> can serve linearizable reads, provided that clocks
    /// stay within <see cref="RaftConfig.ClockDriftMax"/>.</remarks>
    public Instant LeaseUntil { get; init; }
}

/// <summary>What a leader knows of a peer (thesis §3.5; modes as in etcd).</summary>
/// <param name="Peer">The peer.</param>
/// <param name="MatchIndex">The last index known to be durable there and equal to the leader's.</param>
/// <param name="NextIndex">The next index to send.</param>
/// <param name="Mode">How entries are sent.</param>
/// <param name="IsActive">Whether it answered within the last election timeout.</param>
public readonly record struct PeerStatus(
    NodeId Peer, LogIndex MatchIndex, LogIndex NextIndex, ProgressMode Mode, bool IsActive);

/// <summary>How a leader sends entries to a peer.</summary>
public enum ProgressMode
{
    /// <summary>One message per round trip, to find where the logs match.</summary>
    Probe,

    /// <summary>Several messages in flight, up to the limits in <see cref="RaftConfig"/>.</summary>
    Replicate,

    /// <summary>No entries. The peer is behind the compacted log, and waits for a snapshot.</summary>
    Snapshot,
}
