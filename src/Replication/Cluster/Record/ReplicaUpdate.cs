using Replication.Cluster.Placement;
using Replication.Primitives;
using Replication.Raft;
using Replication.Raft.Primitives;
using Replication.Storage.Identity;

namespace Replication.Cluster.Record;

/// <summary>The change that sets the replica count of all groups of a store or log, and places an unplaced one.
/// </summary>
internal static class ReplicaUpdate
{
    /// <param name="first">The store's first group.</param>
    /// <param name="replicas">The new count.</param>
    /// <param name="members">Where an unplaced group is, as far as the proposer knows.</param>
    public static CatalogChange Of(GroupRecord first, int replicas, Membership members) =>
        new(new GroupRecord(first.Id, first.Name, first.Kind) { Founders = members, IsPlaced = true }, 0)
        {
            Source = GroupSource.Update,
            Replicas = replicas,
        };

    /// <summary>Gets the catalog's entries as an update leaves them; none if its store is gone.</summary>
    public static CatalogChange[] EntriesAfter(CatalogState state, CatalogChange update) =>
        state.GroupsOf(PartitionName.StoreOf(update.Group.Name)) is [var first, ..] entries
        && first.Group.Id == update.Group.Id && update.Replicas > 0
            ? Array.ConvertAll(entries, entry => entry with
            {
                Group = entry.Group with { IsPlaced = true },
                Replicas = update.Replicas,
                WasUpdated = true,
            })
            : [];

    /// <summary>Gets the placement after an update; null if the update is obsolete or must wait.</summary>
    public static PlacementState? Apply(CatalogState state, PlacementState placement, CatalogChange update)
    {
        CatalogChange[] entries = EntriesAfter(state, update);
        GroupId id = update.Group.Id;
        if (entries is [] || !placement.HasRecord)
        {
            return null;
        }

        if (placement.Find(id) is not null)
        {
            return entries.Aggregate(placement, (next, entry) => next.Resize(entry.Group.Id, update.Replicas));
        }

        NodeId[] voters =
            [.. update.Group.Founders!.Members.Where(each => each.Role == MemberRole.Voter).Select(each => each.Id)];
        return voters.Length > 0 && placement.Roster.Groups.GetValueOrDefault(id.Value) is { Next: null }
            ? placement.Place(new PlacedGroup(id, update.Group.Name, update.Replicas, voters))
            : null;
    }
}
