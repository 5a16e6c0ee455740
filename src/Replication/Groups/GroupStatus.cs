using Replication.Raft;

namespace Replication.Hosting;

/// <summary>The state of a group on this node at one moment. Immutable.</summary>
public sealed record GroupStatus
{
    /// <summary>Gets the group's name.</summary>
    public required string Name { get; init; }

    /// <summary>Gets the role, term, indexes and members.</summary>
    public required RaftStatus Raft { get; init; }

    /// <summary>Gets the replication progress of each peer; empty unless this node is the leader.</summary>
    public required IReadOnlyList<PeerStatus> Peers { get; init; }

    /// <summary>Gets the last applied entry.</summary>
    public required LogId AppliedId { get; init; }

    /// <summary>Gets the timestamp of the last applied entry.</summary>
    public required HybridTimestamp AppliedTimestamp { get; init; }

    /// <summary>Gets the last entry in the newest durable checkpoint.</summary>
    public required LogId CheckpointId { get; init; }

    /// <summary>Gets the bytes of payload in the retained log.</summary>
    public required long LogBytes { get; init; }

    /// <summary>Gets which file of this replica is damaged, and how; null if none is known to be. Until it is
    /// repaired, the replica neither serves nor leads.</summary>
    public string? Damage { get; init; }

    /// <summary>Gets the part of <see cref="LogBytes"/> that counts toward the log's limit.</summary>
    internal long LogQuotaBytes { get; init; }

    internal CopyRule CommitRule { get; init; } = CopyRule.Majority;

    /// <inheritdoc cref="Storage.Identity.GroupRecord.IsPlaced"/>
    internal bool IsPlaced { get; init; }

    /// <summary>Gets about how much data a placed replica holds or has received.</summary>
    internal long DataBytes { get; init; }

    /// <summary>Gets whether this is a placed group's replica without a vote: it is joining, or was removed.</summary>
    internal bool IsInTransit { get; init; }

    /// <summary>Tells which region losses the group survives, by this node's membership and commit rule.</summary>
    /// <returns>One entry per region; none if no member names a region.</returns>
    public IReadOnlyList<RegionLoss> GetRegionLosses() => RegionLoss.Evaluate(Raft.Membership, CommitRule);
}
