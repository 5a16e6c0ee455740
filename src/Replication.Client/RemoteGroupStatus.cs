using Replication.Hosting;
using Replication.Raft.Primitives;

namespace Replication;

/// <summary>One node's view of a group.</summary>
public sealed record RemoteGroupStatus
{
    /// <summary>Gets the group's name.</summary>
    public required string Group { get; init; }

    /// <summary>Gets the node's role: leader, follower or candidate.</summary>
    public required RaftRole Role { get; init; }

    /// <summary>Gets the node's current term.</summary>
    public required long Term { get; init; }

    /// <summary>Gets the leader; none if the node knows none.</summary>
    public required NodeId Leader { get; init; }

    /// <summary>Gets the highest log index that the node knows to be committed.</summary>
    public required long CommitIndex { get; init; }

    /// <summary>Gets the highest log index that the node has applied.</summary>
    public required long AppliedIndex { get; init; }

    /// <summary>Gets the size of the node's log in bytes.</summary>
    public required long LogBytes { get; init; }

    /// <summary>Gets which file of this replica is damaged, and how; null if none is known to be. Until it is
    /// repaired, the replica neither serves nor leads.</summary>
    public string? Damage { get; init; }

    /// <summary>Gets which region losses the group survives; empty without regions.</summary>
    public IReadOnlyList<RegionLoss> RegionLosses { get; init; } = [];
}
