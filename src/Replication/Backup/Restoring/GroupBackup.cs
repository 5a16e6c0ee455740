using Replication.Backup.Format;
using Replication.Hosting;
using Replication.Storage.Identity;

namespace Replication.Backup.Restoring;

/// <summary>The newest backup of one group or partition.</summary>
internal sealed record GroupBackup(BackupLocation Location, RestoreChoice Choice, RestorePlan Plan, EpochFloors Floors)
{
    public Term Term => new(Plan.Last.Term + 1);

    /// <exception cref="BackupException">The location has no usable copy of the group.</exception>
    public static async Task<GroupBackup> FindAsync(
        IBackupStorage storage, IKeyWrapper? keys, GroupRecord group, CancellationToken token)
    {
        BackupLocation location = await BackupLocation.OpenAsync(storage, token).ConfigureAwait(false);
        location.Keys = keys;
        RestoreOptions options = new() { Groups = [group.OptionsName] };
        RestoreChoice choice = await RestoreChoice.MakeAsync(location, options).ConfigureAwait(false);
        RestorePlan plan =
            Array.Find(choice.Plans, each => each.Last.Name == group.Name && each.Last.Kind == group.Kind)
            ?? throw new BackupException(
                BackupError.Invalid,
                $"Backup {choice.Backup.Number} has '{group.OptionsName}' with another kind or number of partitions, "
                + $"so it cannot fill '{group.Name}'. Choose another location.");
        EpochFloors floors = await RestoreEpochs.FindAsync(location, options, int.MaxValue).ConfigureAwait(false);
        return new(location, choice, plan, floors with { All = group.Epoch + 1 });
    }
}
