using Replication.Raft;
using Replication.Raft.Primitives;

namespace Replication.Hosting;

/// <summary>The state of one group in a data directory.</summary>
public sealed record GroupInspection
{
    /// <summary>Gets the group's identity.</summary>
    public required GroupId Id { get; init; }

    /// <summary>Gets the group's name, or its id as text if no given name matches.</summary>
    public required string Name { get; init; }

    /// <summary>Gets the latest term that the node has seen, and its vote in it.</summary>
    public HardState HardState { get; init; }

    /// <summary>Gets the last entry that was compacted out of the log.</summary>
    public LogId Base { get; init; }

    /// <summary>Gets the first entry in the log; zero if there is none.</summary>
    public LogId First { get; init; }

    /// <summary>Gets the node's last entry, in its log or in a received snapshot. The most up-to-date node has the
    /// highest term, and then the highest index.</summary>
    public LogId Last { get; init; }

    /// <summary>Gets the last entry in the newest checkpoint.</summary>
    /// <remarks>Later entries are usually committed too, but only the leader knows.</remarks>
    public LogId Committed { get; init; }

    /// <summary>Gets whether the newest checkpoint was read. It is false if that is damaged, or belongs to a custom
    /// engine.</summary>
    public bool IsStateRead { get; init; }

    /// <summary>Gets the members as of the last entry; joint if a change was in progress.</summary>
    public required Membership Membership { get; init; }

    /// <summary>Gets the payload bytes of the entries in the log.</summary>
    public long LogBytes { get; init; }
}
