using System.Collections.Immutable;
using Replication.Raft.Primitives;

namespace Replication.Cluster.Recovery;

/// <summary>Where a recovery has cut a group's history. Both entries are zero if the group had no survivor.</summary>
/// <param name="Group">The group.</param>
/// <param name="Kept">The last entry that the survivors keep.</param>
/// <param name="Committed">The last entry that they knew to be committed.</param>
internal sealed record GroupCut(GroupId Group, LogId Kept, LogId Committed);

/// <summary>A recovery that can no longer be cancelled.</summary>
/// <param name="Number">Its number.</param>
/// <param name="Lost">The lost nodes, including those of earlier recoveries.</param>
/// <param name="Cuts">The groups without a majority; null if it has no plan.</param>
internal sealed record FinalRecovery(long Number, ImmutableSortedSet<NodeId> Lost, IReadOnlyList<GroupCut>? Cuts)
{
    public static FinalRecovery Of(RecoveryPlan plan) =>
        new(plan.Number, plan.Lost, [.. plan.Groups.Select(each => new GroupCut(each.Id, each.Kept, each.Committed))]);
}

/// <summary>Tells a node that it was given up, and must stop.</summary>
/// <param name="Directory">The data directory that the survivor knew the node by.</param>
/// <param name="Recovery">The recovery that gave it up, with the lowest cut of each group since.</param>
/// <param name="Groups">The groups that the survivors know. They have nothing of any other.</param>
internal sealed record LossNotice(Guid Directory, FinalRecovery Recovery, IReadOnlyList<GroupId> Groups)
    : RecoveryPacket(Run: 0)
{
    /// <summary>Makes a survivor's notice for a node; null if no final recovery has given it up. Thread-safe.</summary>
    public static LossNotice? For(NodeId lost, Guid directory, IRecoveryNode survivor)
    {
        FinalRecovery[] recoveries = [.. survivor.Progress.ListFinal().Where(each => each.Lost.Contains(lost))];
        if (recoveries is not [var first, ..])
        {
            return null;
        }

        GroupCut[]? cuts = Array.TrueForAll(recoveries, each => each.Cuts is null) ? null :
        [
            .. recoveries.SelectMany(each => each.Cuts ?? []).GroupBy(cut => cut.Group)
                .Select(same => same.MinBy(cut => cut.Kept.Index)!),
        ];
        IEnumerable<GroupId> groups = survivor.Known.Catalog.Changes.Select(change => change.Group.Id)
            .Union(survivor.Replicas.Select(record => record.Id));
        return new(directory, first with { Cuts = cuts }, [.. groups]);
    }
}
