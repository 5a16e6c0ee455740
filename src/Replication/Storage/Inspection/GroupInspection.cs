using Replication.Primitives;
using Replication.Raft;
using Replication.Raft.Members;
using Replication.Raft.Primitives;

namespace Replication.Hosting;

/// <summary>What a data directory holds of a group.</summary>
public sealed record GroupInspection
{
    /// <summary>Gets the group's identity.</summary>
    public required GroupId Id { get; init; }

    /// <summary>Gets the group's name; its identity as text if none of the names that were given fits.</summary>
    public required string Name { get; init; }

    /// <summary>Gets the latest term that the node has seen, and its vote in it.</summary>
    public HardState HardState { get; init; }

    /// <summary>Gets the last entry whose place in the log was given up, because a checkpoint holds it.</summary>
    public LogId Base { get; init; }

    /// <summary>Gets the first entry in the log; zero if there is none.</summary>
    public LogId First { get; init; }

    /// <summary>Gets the last entry that the node has, in its log or in a snapshot that it received; of several nodes
    /// the one with the highest term here, and in it the highest index, has the most.</summary>
    public LogId Last { get; init; }

    /// <summary>Gets the last entry that is known here to be committed: the newest checkpoint holds it.</summary>
    /// <remarks>More is committed as a rule. A node that starts learns from its leader what.</remarks>
    public LogId Committed { get; init; }

    /// <summary>Gets whether the newest checkpoint was read: not if it is damaged, or the files are those of an engine
    /// that is none of this library.</summary>
    public bool IsStateRead { get; init; }

    /// <summary>Gets who belongs to the group as of the last entry; joint while a change was under way.</summary>
    public required Membership Membership { get; init; }

    /// <summary>Gets the payload bytes of the entries in the log.</summary>
    public long LogBytes { get; init; }
}
