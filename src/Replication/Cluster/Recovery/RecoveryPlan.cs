using System.Collections.Immutable;
using Replication.Cluster.Placement;
using Replication.Groups.Recovering;
using Replication.Raft;
using Replication.Raft.Primitives;

namespace Replication.Cluster.Recovery;

/// <summary>What one recovery does. No two plans that a node has saved have the same number.</summary>
/// <param name="Number">The recovery's number.</param>
/// <param name="Lost">The lost nodes, including those of earlier recoveries.</param>
/// <param name="CatalogNodes">The nodes that wait until they have applied the record of the recovery.</param>
/// <param name="Groups">The groups without a majority.</param>
internal sealed record RecoveryPlan(
    long Number, ImmutableSortedSet<NodeId> Lost, IReadOnlyList<NodeId> CatalogNodes, IReadOnlyList<GroupPlan> Groups)
{
    public RecordRecovery ToRecord() => new(
        Number, Lost, [.. Groups.Where(each => !each.IsPlaced && !each.Source.IsNone).Select(each => each.Id)],
        [.. Groups.Where(each => each.IsPlaced).Select(PlaceOf)]);

    public RecoveredPlace PlaceOf(GroupPlan group) =>
        new(group.Id, group.Source, group.Generation, ReplicaRecovery.EndOf(Number, group.Kept));

    /// <summary>Tells whether a log that ends here has not continued since this recovery held it.</summary>
    public bool StillHolds(LogId last) => last.Term <= RecoveryTerms.HoldOf(Number);
}

/// <summary>How a group without a majority continues.</summary>
/// <param name="Id">The group.</param>
/// <param name="Name">Its name.</param>
/// <param name="Generation">Its next generation if it is placed; otherwise 0.</param>
internal sealed record GroupPlan(GroupId Id, string Name, long Generation)
{
    /// <summary>Gets the node whose replica is kept; none if the group has no survivor.</summary>
    public NodeId Source { get; init; }

    /// <summary>Gets the last entry that is kept.</summary>
    public LogId Kept { get; init; }

    /// <summary>Gets the last entry that the source knows to be committed.</summary>
    public LogId Committed { get; init; }

    public HybridTimestamp WrittenAt { get; init; }

    /// <summary>Gets the members at the end of the recovery.</summary>
    public Membership Target { get; init; } = Membership.None;

    /// <summary>Gets the payload that reconciles the catalog; empty for any other group.</summary>
    public byte[] Command { get; init; } = [];

    public bool IsPlaced => Generation > 0;

    /// <summary>Gets the members that it continues with. Only the source votes.</summary>
    public Membership FirstMembers => new(Target.Members.Where(member => member.HoldsData)
        .Select(member => member.Id == Source ? member : member with { Role = MemberRole.Learner }));
}
