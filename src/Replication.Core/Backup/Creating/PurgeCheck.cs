using Replication.Backup.Format;
using Replication.Primitives;

namespace Replication.Backup.Creating;

/// <summary>Ends a chain of backups at a purge. An increment would keep the whole chain from being pruned, and with it
/// what the purge has erased.</summary>
internal static class PurgeCheck
{
    /// <exception cref="BackupException">The group was purged after the backup that the new one builds on.</exception>
    public static void RequireNoneSince(Manifest? basis, GroupState now)
    {
        if (now.Origin?.PurgeIndex is > 0 and long purge && basis?.Find(now.Name)?.State is { } before
            && before.Origin?.PurgeIndex != purge)
        {
            throw new BackupException(
                BackupError.FullBackupRequired,
                $"'{PartitionName.StoreOf(now.Name)}' was purged after backup {basis.Number}, so no backup can build "
                + "on that one. Take a full backup.");
        }
    }
}
