namespace Replication.Raft;

/// <summary>A follower asks its leader for a read index (thesis §6.4).</summary>
public sealed record ReadIndexRequest : RaftMessage
{
    /// <summary>The id that no read has. It marks <see cref="Roles.CommitNotices"/> and requests for them.</summary>
    internal const long NoRead = 0;

    /// <summary>Gets the id that the follower's core gave the read. It is not reused after a restart.</summary>
    public required long ReadId { get; init; }
}

/// <summary>The answer to <see cref="ReadIndexRequest"/>.</summary>
public sealed record ReadIndexReply : RaftMessage
{
    /// <summary>Gets the number of the read.</summary>
    public required long ReadId { get; init; }

    /// <summary>Gets whether leadership was confirmed; if not, the receiver fails the read.</summary>
    public required bool Confirmed { get; init; }

    /// <summary>Gets the index that the reader must have applied before it answers.</summary>
    public LogIndex Index { get; init; }
}
