using Replication.Raft.Primitives;

namespace Replication;

/// <summary>The outcome of a write.</summary>
public enum WriteOutcome
{
    /// <summary>Committed and applied.</summary>
    Committed = 1,

    /// <summary>Committed and applied, but its condition did not hold: it changed nothing.</summary>
    ConditionFailed = 2,

    /// <summary>This call was not executed, and never will be.</summary>
    /// <remarks>An earlier call with the same request id that ended as <see cref="Indeterminate"/> may still have taken
    /// effect, or may do so later.</remarks>
    Rejected = 3,

    /// <summary>The outcome is unknown. The write may have been committed, may be committed later, or may never
    /// be.</summary>
    Indeterminate = 4,
}

/// <summary>Why a write was rejected, or a read could not be served.</summary>
public enum RejectReason
{
    /// <summary>The call was not rejected.</summary>
    None = 0,

    /// <summary>This node is not the leader, and either forwarding is off or it knows no leader.</summary>
    NotLeader = 1,

    /// <summary>No leader reached a majority in time.</summary>
    NoQuorum = 2,

    /// <summary>The node's queues are full. Retry after a delay.</summary>
    Overloaded = 3,

    /// <summary>Free disk space is below ReplicaHostOptions.DiskReserveBytes. Delete keys, trim logs, or add
    /// space.</summary>
    DiskFull = 4,

    /// <summary>The log may not grow further until a checkpoint is durable.</summary>
    LogFull = 5,

    /// <summary>The node is stopping.</summary>
    Stopping = 6,

    /// <summary>The client session is unknown or expired; nothing was executed.</summary>
    SessionExpired = 7,

    /// <summary>The session already used this sequence for another command.</summary>
    SequenceReused = 8,

    /// <summary>The session's sequence is outside its window: too old, or too far ahead.</summary>
    SequenceOutOfWindow = 9,

    /// <summary>The leadership is being transferred. Retry shortly.</summary>
    TransferInProgress = 10,

    /// <summary>The group has reached its limit of client sessions.</summary>
    SessionsFull = 11,

    /// <summary>Another change of members came first, or has not finished. Read the members, and retry.</summary>
    MembershipChangeInProgress = 12,

    /// <summary>A new voter has not caught up with the log yet.</summary>
    MemberNotCaughtUp = 13,

    /// <summary>No majority of the new voters responds, so the change of members was not started.</summary>
    MajorityNotActive = 14,

    /// <summary>The members cannot satisfy the group's commit rule or the call's durability level.</summary>
    CopyRuleUnmet = 15,

    /// <summary>A member would become a witness or stop being one. Remove it, and add a node with a new id and an empty
    /// directory.</summary>
    WitnessCantTurn = 16,

    /// <summary>The write adds keys or log records, and those have reached the memory quota of a data member. Delete
    /// keys, trim logs, or give the members more memory (ReplicaHostOptions.MemoryLimitBytes).</summary>
    /// <remarks>Only members with a custom engine have this quota.</remarks>
    MemoryFull = 17,

    /// <summary>The cluster is not the primary of a linked group. .NET callers get a NotPrimaryException.</summary>
    NotPrimary = 18,
}

/// <summary>How a proposal ended.</summary>
internal readonly record struct ProposalCompletion
{
    /// <summary>Gets the outcome; <see cref="WriteOutcome.ConditionFailed"/> is decided above this layer.</summary>
    public WriteOutcome Outcome { get; init; }

    /// <summary>Gets why it was rejected.</summary>
    public RejectReason Reason { get; init; }

    /// <summary>Gets the leader as far as known; none if not.</summary>
    public NodeId Leader { get; init; }

    /// <summary>Gets the entry if committed; of an indeterminate one, where it may stand, or zero if even that is
    /// unknown.</summary>
    public LogId Id { get; init; }

    /// <summary>Gets the entry's timestamp if committed.</summary>
    public HybridTimestamp Timestamp { get; init; }

    /// <summary>Gets on how many nodes that may lead the entry was known to be durable when it was answered, if
    /// committed; 0 if the node that answered did not lead any more.</summary>
    public int DataCopies { get; init; }

    /// <summary>Gets what the state machine returned.</summary>
    public ReadOnlyMemory<byte> Result { get; init; }
}
