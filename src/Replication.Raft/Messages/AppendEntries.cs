using Replication.Raft.Primitives;

namespace Replication.Raft;

/// <summary>Replicates entries from the leader (Raft paper, figure 2). The driver carries their payloads.</summary>
/// <remarks>The core names only the range from <see cref="FirstIndex"/> to <see cref="LastIndex"/>, which is empty for
/// a probe. The driver adds the headers with <see cref="OutgoingMessage.WithEntries"/>. If <see cref="MayShorten"/> is
/// set, it may send fewer, and then passes <see cref="EntriesSent"/> to the core.</remarks>
public sealed record AppendEntries : RaftMessage
{
    /// <summary>Gets the identity of the entry before the first one sent.</summary>
    public required LogId PrevLogId { get; init; }

    /// <summary>Gets the last index of the range.</summary>
    public required LogIndex LastIndex { get; init; }

    /// <summary>Gets the leader's commit index.</summary>
    public required LogIndex CommitIndex { get; init; }

    /// <summary>Gets the index up to which every member has durably stored the log, as far as the leader
    /// knows.</summary>
    public LogIndex CompactionFloor { get; init; }

    /// <summary>Gets whether the driver may send fewer entries to stay within its byte limit, because the core does not
    /// know their sizes.</summary>
    public bool MayShorten { get; init; }

    /// <summary>Gets whether the receiver is a witness, which gets commands as
    /// <see cref="EntryKind.CommandWithheld"/>.</summary>
    /// <remarks>Only the sender's driver reads it. Do not serialize it.</remarks>
    public bool IsForWitness { get; init; }

    /// <summary>Gets the members at <see cref="PrevLogId"/> if the receiver is a witness that is behind the compacted
    /// log; otherwise null.</summary>
    /// <remarks>A witness needs no snapshot. It restarts its log after that entry.</remarks>
    public Membership? Base { get; init; }

    /// <summary>Gets the headers of the entries. The driver fills them in.</summary>
    public ReadOnlyMemory<EntryHeader> Entries { get; init; }

    /// <summary>Gets the index of the first entry of the range.</summary>
    public LogIndex FirstIndex => PrevLogId.Index.Next();
}

/// <summary>The answer to <see cref="AppendEntries"/>, sent once what it acknowledges is durable.</summary>
public sealed record AppendEntriesReply : RaftMessage
{
    /// <summary>Gets whether the log matched at PrevLogId.</summary>
    public required bool Success { get; init; }

    /// <summary>
    /// Gets, on success, the last index that is known to match the leader's log: PrevLogId.Index plus the entries
    /// received, never more.
    /// </summary>
    public LogIndex MatchIndex { get; init; }

    /// <summary>Gets, on refusal, the PrevLogId.Index that was refused.</summary>
    public LogIndex RejectedIndex { get; init; }

    /// <summary>Gets, on refusal, the last entry at which the follower's log may match the leader's (Raft thesis
    /// §3.5).</summary>
    public LogId Hint { get; init; }
}
