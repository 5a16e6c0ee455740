using Replication.Backup;
using Replication.Backup.Copying;
using Replication.Backup.Format;
using Replication.Backup.Restoring;
using Replication.Kv.History;

namespace Replication.Patterns.Undo;

/// <summary>One backup of a partition with all history of its chain, in a temporary folder.</summary>
internal sealed class BackedUpHistory : IDisposable
{
    private static readonly ChangeQuery Page = new(KeyRange.All) { IncludePrevious = true };

    private readonly ScratchFolder _folder;
    private readonly ScratchGroup _group;
    private readonly StoreHead _head;
    private readonly HistoryReader _history;

    private BackedUpHistory(ScratchFolder folder, ScratchGroup group)
    {
        (_folder, _group, _head) = (folder, group, StoreHead.Decode(group.Head));
        _history = new(group.Rows, _head, new HistoryCache(maxIndexBytes: 0));
    }

    /// <summary>Gets the position at which the backup ends.</summary>
    public StorePosition End => _group.Position;

    public IEnumerable<KeyValueItem> Items => _group.ReadItems(default);

    /// <summary>Opens the newest backup in the store's past that fits; null if there is none.</summary>
    /// <param name="location">The backups.</param>
    /// <param name="feed">The store.</param>
    /// <param name="fitsEnd">Tells whether a backup's last position fits.</param>
    /// <param name="fitsStart">Tells whether the start of its history fits.</param>
    public static async Task<BackedUpHistory?> OpenAsync(
        BackupLocation location, UndoFeed feed, Func<StorePosition, bool> fitsEnd, Func<CopyOrigin, bool> fitsStart)
    {
        await foreach (Manifest backup in location.ReadBeforeAsync(int.MaxValue).ConfigureAwait(false))
        {
            if (backup.Find(feed.Name)?.State is not { HistoryId: not 0, Origin.Prefix: [] } state
                || !fitsEnd(state.Position) || !await feed.DescendsFromAsync(state.Position).ConfigureAwait(false))
            {
                continue;
            }

            var plan = RestorePlan.Of(feed.Name, await location.ReadChainAsync(backup.Number).ConfigureAwait(false));
            if (plan.Full.State.Origin is { } start && fitsStart(start))
            {
                await DowngradeCheck.RunAsync(location, backup.Number).ConfigureAwait(false);
                return await BlockingStream.RunAsync(() => Restore(location, plan)).ConfigureAwait(false);
            }
        }

        return null;
    }

    /// <summary>Reads the revisions after those that meet a condition.</summary>
    public IEnumerable<KeyValueChange[]> ReadAfter(Func<HistoryMark, bool> isKnown)
    {
        for (HistoryMark at = _history.FindLast(isKnown); at.Offset < _head.EndOffset;)
        {
            foreach (IGrouping<long, KeyValueChange> changes in
                _history.ReadChanges(ref at, Page).GroupBy(change => change.Revision))
            {
                yield return [.. changes];
            }
        }
    }

    public HybridTimestamp? TimeOf(long revision) =>
        _history.FindLast(mark => mark.Revision <= revision) is var found && found.Revision == revision
            ? found.Timestamp
            : null;

    public void Dispose() => _folder.Dispose();

    private static BackedUpHistory Restore(BackupLocation location, RestorePlan plan)
    {
        ScratchFolder folder =
            new(location, new RestoreOptions { KeepsHistory = true }, new(0, new Dictionary<string, int>()));
        try
        {
            return new(folder, folder.Restore(plan));
        }
        catch
        {
            folder.Dispose();
            throw;
        }
    }
}
