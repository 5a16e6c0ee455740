using Replication.Raft.Primitives;

namespace Replication;

/// <summary>How a write ended (Jepsen: ok, fail, fail, info).</summary>
public enum WriteOutcome
{
    /// <summary>Committed and applied.</summary>
    Committed = 1,

    /// <summary>Committed and applied, but its condition did not hold: it changed nothing.</summary>
    ConditionFailed = 2,

    /// <summary>This call was not executed, for certain, and won't be; but for reasons about a session nothing of it
    /// entered any log.</summary>
    /// <remarks>It says nothing of earlier calls with the same request id: if one of those ended as
    /// <see cref="Indeterminate"/>, it may have been executed, or may still be.</remarks>
    Rejected = 3,

    /// <summary>Nobody can say now: it may have been committed, or may be later, or never.</summary>
    Indeterminate = 4,
}

/// <summary>Why a write was rejected or a read can't be served.</summary>
public enum RejectReason
{
    /// <summary>It was not.</summary>
    None = 0,

    /// <summary>This node doesn't lead, and forwarding is off or no leader is known.</summary>
    NotLeader = 1,

    /// <summary>No leader could confirm itself with a majority in time.</summary>
    NoQuorum = 2,

    /// <summary>The queues are full.</summary>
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

    /// <summary>Leadership is being handed over; ask again in a moment.</summary>
    TransferInProgress = 10,

    /// <summary>The group has as many client sessions as it may; nothing was opened.</summary>
    SessionsFull = 11,

    /// <summary>Another change of the members came first, or is not finished; look at the members and ask
    /// again.</summary>
    MembershipChangeInProgress = 12,

    /// <summary>A new voter does not hold nearly the whole log yet.</summary>
    MemberNotCaughtUp = 13,

    /// <summary>No majority of the voters that a change of members leads to answers; it was not begun, since it could
    /// not end.</summary>
    MajorityNotActive = 14,

    /// <summary>The members can't fulfil the rule that says where an entry must be: the group's own, or that of the
    /// call.</summary>
    CopyRuleUnmet = 15,

    /// <summary>A member would become a witness or cease to be one: it must leave, and what it is to be comes in under
    /// a new number, with an empty directory.</summary>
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
