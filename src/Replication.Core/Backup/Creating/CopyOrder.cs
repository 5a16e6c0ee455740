using System.Collections.Concurrent;
using Replication.Backup.Format;

namespace Replication.Backup.Creating;

/// <summary>Puts the stores of a backup before its logs. An outbox moves its events from a store to a log, so in the
/// other order an event could be in neither copy.</summary>
internal static class CopyOrder
{
    private const int MaxParallelCalls = 32;

    /// <summary>Gets a function that ranks a group: stores first, and then groups of an unknown kind.</summary>
    public static async Task<Func<string, int>> FindAsync(
        IBackupSource source, GroupSelection selection, CancellationToken token)
    {
        // The catalog does not list per-node groups, and may be unreadable.
        string[] unlisted = Array.FindAll(selection.Names, name => selection.Listed?.ContainsKey(name) != true);
        ConcurrentDictionary<string, bool> isStore = [];
        await Parallel.ForEachAsync(
            unlisted.Length > 1 ? unlisted : [],
            new ParallelOptions { MaxDegreeOfParallelism = MaxParallelCalls, CancellationToken = token },
            async (name, stop) =>
            {
                try
                {
                    GroupState state = await source
                        .ExportAsync(new(name, 0, default, 0, 0) { IsStateOnly = true }, _ => Task.CompletedTask, stop)
                        .ConfigureAwait(false);
                    isStore[name] = state.Kind == GroupKind.KeyValueStore;
                }
                catch (ReplicationException)
                {
                    // The copy reports why the group does not respond.
                }
            }).ConfigureAwait(false);
        return name => selection.Listed?.GetValueOrDefault(name) is { } listed ? RankOf(listed.IsStore)
            : isStore.TryGetValue(name, out bool known) ? RankOf(known)
            : 1;

        static int RankOf(bool isFirst) => isFirst ? 0 : 2;
    }
}
