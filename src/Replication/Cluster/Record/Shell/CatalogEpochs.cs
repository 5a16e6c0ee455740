using Replication.Diagnostics;
using Replication.Primitives;
using Replication.Storage.Identity;

namespace Replication.Cluster.Record.Shell;

/// <summary>Carries the epoch of a deleted store over to the next store of its name.</summary>
internal static class CatalogEpochs
{
    /// <summary>Gives a new store an epoch above those of its predecessors.</summary>
    public static GroupRecord WithFirstEpoch(this CatalogContext host, CatalogState state, GroupRecord group)
    {
        (int last, bool isRecorded) = state.LastEpochOf(group.Name);
        int first = Math.Max(last + 1, Math.Max(state.FloorOf(group.Name), host.Groups.Floors.Of(group.Name)));
        first = state.ListFloors().Concat(host.Groups.Floors.List())
            .Where(each => PartitionName.StoreOf(each.Store) == group.Name).Select(each => each.Floor)
            .Append(first).Max();
        if (group.Kind != GroupKind.KeyValueStore || first == 1)
        {
            return group;
        }

        if (last >= EpochFloors.Max)
        {
            throw new CatalogException(
                CatalogError.LimitReached,
                $"'{group.Name}' cannot be created: earlier stores of that name reached epoch {last}, and a new one "
                + $"must start by {EpochFloors.Max}. Choose another name.");
        }

        if (last > 0 && !isRecorded)
        {
            host.Logger.DeletedEpochUnknown(group.Name);
        }

        return group with { Epoch = first };
    }

    /// <summary>Creates the removal of a group, with the highest epoch that it has known.</summary>
    public static async Task<GroupRecord> RemovalOfAsync(
        this CatalogContext host, GroupRecord listed, CancellationToken token)
    {
        GroupRecord removal = new(listed.Id, listed.Name, Kind: null);
        if (host.Groups.Find(listed.Name) is not { Duties.Machine: { } machine } store || store.Id != listed.Id)
        {
            return removal;
        }

        try
        {
            await store.Client.ReadIndexForManyAsync(mayUseLease: false, token).ConfigureAwait(false);
        }
        catch (ReplicationException)
        {
            // A store without a quorum must remain deletable.
            host.Logger.DeletedEpochUnknown(listed.Name);
        }

        await store.Client.LeaveStepAsync();
        return removal with { Epoch = machine.PublishedHead?.HighestEpoch ?? 1 };
    }

    /// <summary>Finds the floors that only this node knows.</summary>
    public static GroupRecord[] FindUnsharedFloors(this CatalogContext host, CatalogState state) =>
    [
        .. from each in host.Groups.Floors.List()
           where each.Floor > state.FloorOf(each.Store)
           let hosted = host.Groups.Find(each.Store)
           where hosted is null
               || (hosted.Duties is { } store && (store.Machine.PublishedHead?.WriteEpoch ?? 0) < each.Floor)
           select GroupRecord.OfFloor(each.Store, each.Floor),
    ];
}
