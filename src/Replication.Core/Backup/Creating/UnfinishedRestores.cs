using Replication.Backup.Format;
using Replication.Primitives;

namespace Replication.Backup.Creating;

/// <summary>Finds the restored copies that do not serve yet, which a default backup leaves out.</summary>
internal static class UnfinishedRestores
{
    public static async Task<HashSet<string>> FindAsync(
        IBackupSource source, IEnumerable<ListedGroup> listed, CancellationToken token)
    {
        HashSet<string> unfinished = [];
        foreach (var store in listed.Where(group => group.IsRestoredCopy)
            .GroupBy(group => PartitionName.StoreOf(group.Name)))
        {
            try
            {
                foreach (ListedGroup group in store)
                {
                    GroupState state = await source.ExportWithRetriesAsync(
                        new(group.Name, 0, default, 0, 0) { IsStateOnly = true }, _ => Task.CompletedTask,
                        () => Task.CompletedTask, TimeProvider.System, token).ConfigureAwait(false);
                    if (state.IsRestoring)
                    {
                        unfinished.Add(store.Key);
                        break;
                    }
                }
            }
            catch (ReplicationException)
            {
                // It may be in use, so the backup must try it, and report the failure.
            }
        }

        return unfinished;
    }
}
