using Replication.Backup.Format;
using Replication.Cluster.Levels;
using Replication.Geo.State;
using Replication.Kv.History;
using Replication.Log.Links;
using Replication.Log.Machine;
using Replication.Storage.Engine;
using Replication.Storage.Identity;

namespace Replication.Backup.Restoring;

/// <summary>Chooses the epochs of restored groups.</summary>
internal static class RestoreEpochs
{
    /// <summary>Finds epochs above those of every backup up to a number, whichever of them is restored.</summary>
    public static async Task<EpochFloors> FindAsync(BackupLocation location, RestoreOptions options, int lastBackup)
    {
        if (options.Epoch is < 1 or > EpochFloors.Max)
        {
            throw new BackupException(
                BackupError.Invalid, $"The epoch is {options.Epoch}; it must be from 1 to {EpochFloors.Max}.");
        }

        Dictionary<string, int> floors = new(StringComparer.Ordinal);
        foreach (int number in location.Complete.Where(number => number <= lastBackup))
        {
            foreach ((GroupState state, _, _) in await ReadGroupsAsync(location, number).ConfigureAwait(false))
            {
                Raise(state.Store, Math.Max(state.Position.Epoch, state.Origin?.HighestEpoch ?? 0) + 1);
                foreach ((string store, int floor) in state.Floors ?? [])
                {
                    Raise(store, floor);
                }
            }
        }

        return new(options.Epoch ?? 0, floors);

        void Raise(string name, int floor) =>
            floors[name] = Math.Clamp(floor, floors.GetValueOrDefault(name), HistoryIds.LastEpoch);
    }

    /// <summary>Makes the next epoch of a restored head at least its floor, and takes it back from format 7.</summary>
    public static void Prepare(GroupHead? head, string name, EpochFloors floors)
    {
        // The new cluster may hold the upgrade. Otherwise its own gate moves the group again.
        head?.IsGuarded = false;
        head?.PurgeIndex = head.PurgedRevision = 0;
        head?.LearnEpoch(floors.Of(name) - 1);
        if (head is { IsUpgraded: false, HighestEpoch: HistoryIds.LastEpoch })
        {
            // Only format 4 stays in the last epoch instead of overflowing.
            head.IsUpgraded = true;
        }
    }

    /// <summary>Branches the history of a log, so that the cursors of restored records stay valid. Returns null before
    /// format 4, where only a linked log has a head.</summary>
    public static LogHead? BranchLog(
        byte[]? metadata, string name, int incarnation, EpochFloors floors, long entropy, bool isNewCluster)
    {
        if (metadata is null || LogHead.Decode(metadata) is not { } head || !head.Has(Feature.EventStreams))
        {
            return null;
        }

        (head.Incarnation, head.Geo, head.Progress) = (incarnation, head.WithoutLinks(), CopyProgress.None);
        head.RestartRetention();
        head.ImportedThrough = null;
        head.Settings = head.Settings with
        {
            Clock = RetentionClock.Unset,
            Consumers = [.. head.Settings.Consumers.Select(each => each with { FollowsStart = false, HoldsUntil = 0 })],
        };
        Prepare(head, name, floors);
        head.BeginEpoch(entropy, CopyOrigin.BranchTime(isNewCluster, isEdge: false));
        return head;
    }

    private static async Task<GroupCopy[]> ReadGroupsAsync(BackupLocation location, int number)
    {
        try
        {
            return (await location.ReadManifestAsync(number).ConfigureAwait(false)).Groups;
        }
        catch (BackupException error) when (error.Error == BackupError.Unavailable)
        {
            location.NoteUnreadable(error);
            return [];
        }
        catch (ReplicationException)
        {
            // Restoring another backup is the remedy for an unreadable one.
            return [];
        }
    }
}
