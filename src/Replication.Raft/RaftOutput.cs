using Replication.Raft.Primitives;

namespace Replication.Raft;

/// <summary>What the driver must do after a step. The core reuses the object, so read it before the next
/// step.</summary>
/// <remarks>First send <see cref="Messages"/>. Then persist <see cref="HardState"/>, <see cref="SnapshotId"/>,
/// <see cref="TruncateFrom"/> and the entries from <see cref="AppendFirst"/> to <see cref="AppendLast"/>, in that order
/// and in one batch. Once everything up to <see cref="PersistSequence"/> is durable, send
/// <see cref="MessagesAfterPersist"/> and pass <see cref="Persisted"/> to the core. Those messages wait for the
/// sequence even if this output has nothing to persist. Apply committed entries once they are durable on this
/// node.</remarks>
public sealed class RaftOutput
{
    /// <summary>Gets messages that may leave at once.</summary>
    public List<OutgoingMessage> Messages { get; } = [];

    /// <summary>
    /// Gets messages that may leave only when everything to persist up to <see cref="PersistSequence"/> is durable.
    /// </summary>
    public List<OutgoingMessage> MessagesAfterPersist { get; } = [];

    /// <summary>Gets reads whose index is known: serve each once that index is applied.</summary>
    public List<ReadIndexResult> Reads { get; } = [];

    /// <summary>
    /// Gets whether this output has something to persist; it then raised <see cref="PersistSequence"/> by one.
    /// </summary>
    public bool HasSomethingToPersist { get; internal set; }

    /// <summary>
    /// Gets the sequence of the latest output with something to persist, this one included; 0 if there was none yet.
    /// </summary>
    public long PersistSequence { get; internal set; }

    /// <summary>Gets the hard state to persist; null if unchanged.</summary>
    public HardState? HardState { get; internal set; }

    /// <summary>Gets the first index to delete from the log before appending; zero for none.</summary>
    public LogIndex TruncateFrom { get; internal set; }

    /// <summary>Gets the first index to append and persist; zero if there is none.</summary>
    public LogIndex AppendFirst { get; internal set; }

    /// <summary>Gets the last index to append and persist; zero if there is none.</summary>
    /// <remarks>After <see cref="Propose"/>, the range has the proposed entries. After a received AppendEntries, it is
    /// a suffix of that message's entries. Otherwise it is one entry that the core created: <see cref="Membership"/> or
    /// a no-op.</remarks>
    public LogIndex AppendLast { get; internal set; }

    /// <summary>Gets the content of the appended entry if the core created a membership entry; otherwise
    /// null.</summary>
    public Membership? Membership { get; internal set; }

    /// <summary>Gets the entry after which the log restarts, because a snapshot was installed or a witness was behind;
    /// otherwise zero.</summary>
    /// <remarks>Persist it with the members at that entry, and discard all earlier contents of the log.</remarks>
    public LogId SnapshotId { get; internal set; }

    /// <summary>Gets the followers that are behind the compacted log.</summary>
    /// <remarks>Send each a snapshot, and pass <see cref="SnapshotEnded"/> when the transfer ends.</remarks>
    public List<NodeId> SnapshotsWanted { get; } = [];

    /// <summary>Gets the result of the step's proposal; <see cref="ProposalResult.None"/> for other inputs.</summary>
    public ProposalResult Proposal { get; internal set; }

    /// <summary>Gets the time by which the driver must pass <see cref="TimePassed"/>.</summary>
    public Instant NextDeadline { get; internal set; }
}

/// <summary>Whether the core accepted a proposal or a change of members.</summary>
public enum ProposalResult
{
    /// <summary>The step had no proposal.</summary>
    None,

    /// <summary>Appended at AppendFirst to AppendLast.</summary>
    Accepted,

    /// <summary>This node doesn't lead.</summary>
    NotLeader,

    /// <summary>This node leads, but is handing leadership over.</summary>
    TransferInProgress,

    /// <summary>An earlier change of the membership isn't committed yet, or the leader's first entry isn't.</summary>
    MembershipChangeInProgress,

    /// <summary>A new voter is behind or does not respond. Add it as a learner first.</summary>
    MemberNotCaughtUp,

    /// <summary>The group already has these members.</summary>
    MembershipUnchanged,

    /// <summary>No majority of the new voters responds, so the change would stop the group.</summary>
    MajorityNotActive,

    /// <summary>A member would become a witness or stop being one. Remove it, and add a node with an empty
    /// disk.</summary>
    WitnessCantTurn,

    /// <summary>The new members could never satisfy the leader's <see cref="RaftConfig.CommitRule"/>.</summary>
    CommitRuleUnmet,
}

/// <summary>The answer to a <see cref="ReadRequested"/>.</summary>
/// <param name="ReadId">The driver's number.</param>
/// <param name="Confirmed">Whether leadership was confirmed after the read was requested.</param>
/// <param name="Index">The index to apply first; meaningful if confirmed.</param>
public readonly record struct ReadIndexResult(long ReadId, bool Confirmed, LogIndex Index);
