using Replication.Backup.Format;
using Replication.Geo.State;
using Replication.Kv.History;
using Replication.Storage.Engine.States;

namespace Replication.Backup.Restoring;

/// <summary>A backup that also covers the wanted time or revision, in another branch of a store's history. Only the
/// operator knows which branch the clients used.</summary>
/// <param name="Store">The store's name.</param>
/// <param name="FromRevision">The lowest restored revision at which that backup may give other data.</param>
/// <param name="Warning">What to tell the operator in that case.</param>
internal sealed record OtherHistory(string Store, long FromRevision, string Warning)
{
    /// <summary>Finds the newest such backup of each branch, unless the operator selected a backup.</summary>
    public static async Task<List<OtherHistory>> FindAsync(
        BackupLocation location, RestoreChoice choice, RestoreOptions options)
    {
        List<OtherHistory> found = [];
        if (options is { Backup: not null } or { Timestamp: null, Revision: null })
        {
            return found;
        }

        foreach (RestorePlan plan in choice.Plans.Where(plan => plan.Last.HistoryId != 0))
        {
            HashSet<long> seen = [plan.Last.HistoryId];
            await foreach (Manifest backup in location.ReadBeforeAsync(int.MaxValue).ConfigureAwait(false))
            {
                if (backup.Find(plan.Last.Name)?.State is not { } state || seen.Contains(state.HistoryId)
                    || HistoryIds.LineageOf(state.HistoryId) != HistoryIds.LineageOf(plan.Last.HistoryId)
                    || await FindBranchAsync(location, plan, backup, options).ConfigureAwait(false) is not long shared)
                {
                    continue;
                }

                // At a time when the restored branch had no write of its own yet, the other may have had one.
                bool mayBeAhead = options.Timestamp is not null && state.Revision > shared;
                seen.Add(state.HistoryId);
                found.Add(new(
                    state.Name, mayBeAhead ? shared : shared + 1,
                    $"Backup {backup.Number} also covers that point, in another history of '{state.Name}' (epoch "
                    + $"{state.Position.Epoch}). It differs after revision {shared} from backup {choice.Backup.Number} "
                    + $"(epoch {plan.Last.Position.Epoch}), which was restored. If your clients used the other "
                    + $"history, select backup {backup.Number} by its number."));
            }
        }

        return found;
    }

    public bool AppliesTo(RestoredGroup group) => group.Name == Store && group.Position.Revision >= FromRevision;

    // Returns the last revision that both histories share; null if the backup cannot restore the wanted point.
    private static async Task<long?> FindBranchAsync(
        BackupLocation location, RestorePlan plan, Manifest backup, RestoreOptions options)
    {
        GroupState end = backup.Find(plan.Last.Name)!.State;
        if (options.Revision > end.Revision
            || options.Timestamp?.UnixMilliseconds > end.Position.Timestamp.UnixMilliseconds)
        {
            return null;
        }

        try
        {
            List<Manifest> chain = await location.ReadChainAsync(backup.Number).ConfigureAwait(false);
            Manifest full = chain.FindLast(link => link.Find(end.Name) is { IsIncremental: false })!;
            if (await location.ReadOriginAsync(full, end.Name).ConfigureAwait(false) is not { } start
                || options.Revision < start.OldestRevision || options.Timestamp?.Value < start.OldestTimestamp)
            {
                return null;
            }

            HistoryEpoch[] own = await ReadEpochsAsync(location, plan.Full).ConfigureAwait(false);
            HistoryEpoch[] other = await ReadEpochsAsync(location, full.Find(end.Name)!).ConfigureAwait(false);
            return own.Except(other).Concat(other.Except(own)).Min(epoch => (long?)epoch.AfterRevision);
        }
        catch (ReplicationException error) when (error is BackupException or EncryptionKeyException)
        {
            // Another backup's fault must not block this restore.
            location.NoteUnreadable(error);
            return null;
        }
    }

    private static async Task<HistoryEpoch[]> ReadEpochsAsync(BackupLocation location, GroupCopy full)
    {
        using MemoryStream data = new(await location.ReadContentAsync(full.Files[0]).ConfigureAwait(false));
        KeyValueStateReader reader = new(data, full.Files[0].Name, KeyValueStateKind.Store, default);
        return StoreHead.Decode(reader.Metadata).Epochs;
    }
}
