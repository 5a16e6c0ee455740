using Replication.Kv.History;

namespace Replication.Backup.Format;

/// <summary>Warns when a store or log hides the backups of an unrelated one with the same name.</summary>
internal static class UnrelatedCopies
{
    /// <summary>Warns only in the first backup after the change, which may be intended.</summary>
    public static IAsyncEnumerable<string> ForBackupAsync(BackupLocation location, Manifest backup) =>
        FindAsync(location, backup, backup.Groups.Select(copy => copy.State), searchesAll: false).Distinct();

    /// <summary>Warns for as long as the location has the unrelated copy.</summary>
    public static IAsyncEnumerable<string> ForRestoreAsync(
        BackupLocation location, Manifest backup, IEnumerable<GroupState> restored) =>
        FindAsync(location, backup, restored, searchesAll: true).Distinct();

    private static long? LineageOf(GroupState state) =>
        (state.Origin?.HistoryId ?? state.HistoryId) is not 0 and long id ? HistoryIds.LineageOf(id) : null;

    private static async IAsyncEnumerable<string> FindAsync(
        BackupLocation location, Manifest backup, IEnumerable<GroupState> states, bool searchesAll)
    {
        foreach (GroupState state in states.Where(state => LineageOf(state) is not null))
        {
            await foreach (Manifest older in location.ReadPastAsync(backup).Skip(1).ConfigureAwait(false))
            {
                if (older.Find(state.Name)?.State is not { } before)
                {
                    continue;
                }

                // A log that never had a record is no loss.
                if (LineageOf(before) is { } lineage && lineage != LineageOf(state) && before.Origin?.Revision != 0)
                {
                    yield return $"Backup {older.Number} has an unrelated '{state.Store}', whose data this one lacks. "
                        + "The group was created again, or is not linked between the clusters that were backed up. "
                        + $"To restore that data, select backup {older.Number} by its number.";
                    break;
                }

                if (older.IsPreferred && !searchesAll)
                {
                    break;
                }
            }
        }
    }
}
