using Replication.Cluster.Levels;
using Replication.Geo.State;
using Replication.Raft;
using Replication.Storage.Identity;

namespace Replication.Cluster.Record;

/// <summary>The creation or the removal of a group, an epoch floor, or a new level.</summary>
/// <param name="Group">The group, as each node records it.</param>
/// <param name="Incarnation">The cluster's incarnation at the time. Its founders are void in any later one. It is 0 if
/// the proposer joined over a transport that does not tell it.</param>
internal sealed record CatalogChange(GroupRecord Group, int Incarnation)
{
    /// <summary>Gets how many nodes should hold a placed group, which starts on its founders; otherwise 0.</summary>
    public int Replicas { get; init; }

    public GroupSource Source { get; init; }

    /// <summary>Gets whether a later change has set <see cref="Replicas"/>. It is derived, and not stored.</summary>
    public bool WasUpdated { get; init; }

    /// <summary>Gets the first members of a seeded group, or the nodes that reach a level.</summary>
    public Membership? Seed { get; init; }

    /// <summary>Gets the level that the cluster reaches; none if this is about a group.</summary>
    public ClusterLevel Level { get; init; }

    /// <summary>Gets the groups that are adopted with other members than the cluster's.</summary>
    public IReadOnlyList<GroupId> Pinned { get; init; } = [];

    /// <summary>Gets what a primary's removal deletes, for its standby; null if that is not recorded.</summary>
    public DeletedHistory? History { get; init; }

    /// <summary>Gets the group's name before its last <see cref="GroupRename"/>; null without one.</summary>
    public string? RenamedFrom { get; init; }

    /// <summary>Gets the name with which a renamed group was created. It is derived, and not stored.</summary>
    public string? FirstName { get; init; }

    public KeptState? Kept { get; init; }

    /// <summary>Gets whether only the nodes that ask for the group host it.</summary>
    public bool IsLocal => Source == GroupSource.PerNode || Group.Kind == GroupKind.StateMachine;

    /// <summary>Gets whether it is stored with the fields of the record.</summary>
    public bool NeedsRecord =>
        Source != GroupSource.Created || Level != ClusterLevel.None || Group.Origin is not null || History is not null;

    public static CatalogChange OfLevel(ClusterLevel level, Membership nodes) =>
        new(new GroupRecord(default, "(level)", Kind: null), 0) { Level = level, Seed = nodes };

    /// <summary>Gets the change as it applies now. After a quorum recovery, the recovered node is the only founder.
    /// </summary>
    public CatalogChange In(int incarnation) =>
        Incarnation != IdentityContent.UnknownIncarnation && Incarnation < incarnation
            ? this with { Group = Group with { Founders = null, IsSeeded = false }, Seed = null }
            : this;
}

/// <summary>How a group came into the catalog. The numbers are stored.</summary>
internal enum GroupSource : byte
{
    Created = 0,

    /// <summary>A node has it in its startup definition.</summary>
    Declared = 1,

    /// <summary>The application creates it on each node. The catalog only keeps a declaration from founding it again.
    /// </summary>
    PerNode = 2,

    /// <summary>The change is no new group, but a <see cref="ReplicaUpdate"/>.</summary>
    Update = 3,

    /// <summary>The change is no new group, but a <see cref="GroupRename"/>.</summary>
    Rename = 4,
}
