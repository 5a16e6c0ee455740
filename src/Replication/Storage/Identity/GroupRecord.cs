using Replication.Primitives;
using Replication.Raft;
using Replication.Raft.Primitives;

namespace Replication.Storage.Identity;

/// <summary>What a data directory remembers of a group that was created or removed while its node ran.</summary>
/// <param name="Id">Its identity on disk and wire.</param>
/// <param name="Name">Its name.</param>
/// <param name="Kind">What it is; null if it was removed, which is for good.</param>
internal sealed record GroupRecord(GroupId Id, string Name, GroupKind? Kind)
{
    public const string CatalogName = "(catalog)";

    /// <summary>Gets the type of a user's state machine; empty for any other kind.</summary>
    public string StateMachineType { get; init; } = string.Empty;

    /// <summary>Gets the members that it began with; null if those are the founders of the cluster.</summary>
    public Membership? Founders { get; init; }

    /// <summary>Gets whether the replicated catalog created it. Its id is then random.</summary>
    public bool IsFromCatalog { get; init; }

    /// <summary>Gets whether the catalog decides its first members, which then are the first entry of its log. The
    /// replica has no members until it has that entry, and <see cref="Founders"/> is null.</summary>
    public bool IsSeeded { get; init; }

    /// <summary>Gets whether this is the Raft group of the replicated catalog. Its name is only for display.</summary>
    public bool IsCatalog { get; init; }

    /// <summary>Gets the first epoch of a catalog store, or in its removal the highest; 0 if not recorded.</summary>
    public int Epoch { get; init; }

    /// <summary>Gets whether the catalog puts it on some nodes only, and moves it between them.</summary>
    public bool IsPlaced { get; init; }

    /// <summary>Gets the latest generation of its placement that this node has acted on.</summary>
    public long Generation { get; init; }

    /// <summary>Gets a committed index from before this node was last added; zero if none is known.</summary>
    public LogIndex AbsentAt { get; init; }

    /// <summary>Gets whether it has moved away. Unlike a removed group, it may return.</summary>
    public bool IsFreed { get; init; }

    /// <summary>Gets what this node keeps of its earlier replicas, also after the group has returned.</summary>
    public FreedLog Freed { get; init; }

    /// <summary>Gets what it is a restored copy of. Such a group serves nothing until the restore opens it.</summary>
    public RestoreOrigin? Origin { get; init; }

    public bool IsRemoved => Kind is null;

    /// <summary>Gets whether this node has a replica.</summary>
    public bool HasReplica => !IsRemoved && !IsFreed;

    /// <summary>Gets the name under which its options are set: for a partition, that of the whole store.</summary>
    public string OptionsName => IsPlaced ? PartitionName.StoreOf(Name) : Name;

    /// <summary>Gets the partition that the group is; the default for any other group.</summary>
    public PartitionName Partition => IsPlaced && PartitionName.TryParse(Name, out PartitionName name) ? name : default;

    /// <summary>Gets whether this is no group, but the catalog's record of the lowest epoch for a name.</summary>
    public bool IsFloor => this is { Kind: null, Id.Value: 0, Epoch: > 0 };

    /// <summary>Gets the offset of the group's session and lease ids. Clients address a group by name, so without it
    /// their ids from a deleted group would be valid in its successor.</summary>
    /// <remarks>It is random, because a counter could repeat after a recovery or restore. It stays below bit 43: lease
    /// ids hold the epoch from bit 44, and a client of two clusters tags session ids from bit 48.</remarks>
    public long IdBase => IsFromCatalog ? Id.Value & ((1L << 43) - 1) : 0;

    public static GroupRecord OfFloor(string store, int floor) => new(default, store, Kind: null) { Epoch = floor };

    public static GroupRecord OfCatalog(GroupId id, Membership founders) =>
        new(id, CatalogName, GroupKind.StateMachine) { Founders = founders, IsCatalog = true };

    /// <summary>Gets the members that a node's replica starts with; none if it waits for a leader to add it.</summary>
    public Membership FoundersOn(NodeId node) => Founders?.Find(node) is null ? Membership.None : Founders;
}
