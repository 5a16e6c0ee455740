using Replication.Backup.Format;

namespace Replication.Backup.Restoring;

/// <summary>Finds the groups that are newer than the time of a restore. Pure.</summary>
internal static class LaterGroups
{
    /// <param name="chain">The backups that the restore may read, oldest first.</param>
    /// <param name="before">The last backup before the time; null if there is none.</param>
    /// <param name="time">The wanted time.</param>
    public static string[] Find(List<Manifest> chain, Manifest? before, HybridTimestamp time)
    {
        return [.. chain[^1].Groups.Select(copy => copy.State).Where(IsLater).Select(state => state.Store).Distinct()];

        bool IsLater(GroupState group)
        {
            // Without a whole history, only an earlier backup shows that a group is new.
            bool isNew = before is not null && before.Find(group.Name) is null && !before.Lacks(group.Store);
            if (group.HistoryId == 0)
            {
                // A log may have been created between that backup and the time. If not, it is restored empty.
                return isNew && group.Log is null && RestorePlan.FindAt(chain, group, time.Value) is null;
            }

            GroupCopy? full = chain.Select(link => link.Find(group.Name)).LastOrDefault(c => c?.IsIncremental == false);
            if (full?.State.Origin is not { } origin)
            {
                return false;
            }

            // History that the backup left out still shows that the store existed.
            HistoryStart start = origin.Omitted ?? new(origin.OldestRevision, origin.OldestTimestamp);
            return start.Timestamp > time.Value && (isNew || start.Revision <= 1);
        }
    }
}
