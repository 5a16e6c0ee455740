using Replication.Geo.State;
using Replication.Indexing;
using Replication.Kv.History;
using Replication.Kv.Shell;
using Replication.Log.Links;
using Replication.Log.Machine;
using Replication.Log.Shell;
using Replication.Storage.Engine.Snapshots;

namespace Replication.Backup.Copying;

/// <summary>The keys or records of one restored group, as pages of a link's snapshot.</summary>
/// <param name="position">The history and settings that they belong to.</param>
/// <param name="restored">The point of the original that they show.</param>
/// <param name="read">Lists them from a key.</param>
internal sealed class CopyContent(
    LinkPosition position, StorePosition restored, Func<ReadOnlyMemory<byte>, IEnumerable<ShippedChange>> read)
{
    private const int PageBytes = 512 << 10;

    public StorePosition Restored => restored;

    public static CopyContent OfStore(ScratchGroup store)
    {
        EngineSnapshot rows = store.Rows;
        StoreHead? head = store.Head.IsEmpty ? null : StoreHead.Decode(store.Head);

        // Without revisions, keys use their log indexes. The copy skips revisions when it opens, so that its history
        // starts at the cut.
        long revision = head is { IsEtcd: false } ? store.Position.Revision : head?.Revision ?? rows.Id.Index.Value;
        LinkPosition position = new(EpochsOf(head), revision, rows.Timestamp.Value)
        {
            Settings = head?.SettingsAt(revision),
            Indexes = ShippedIndexes.Encode(head?.Indexes ?? [], revision),
            Segments = HistorySegments.Between(head?.Segments, 0, revision),
            BackupTime = head?.Anchor?.BackupTime,
        };
        return new(position, store.Position, from => store.ReadItems(from).Select(item => StoreLinkData.Ship(item)));
    }

    /// <summary>Gets the records of a log up to a time.</summary>
    public static CopyContent OfLog(ScratchGroup log, HybridTimestamp? time)
    {
        LogBounds bounds = LogKeys.ReadBounds(log.Rows);
        long end = LogKeys.Search(bounds.First, bounds.Next, at => TimeOf(at) > time);
        HybridTimestamp last = end > bounds.First ? TimeOf(end - 1) : default;
        LogHead? head = log.Head.IsEmpty ? null : LogHead.Decode(log.Head);
        LinkPosition position = new(EpochsOf(head), end - 1, Math.Max(last.Value, log.Rows.Timestamp.Value))
        {
            Settings = head?.SettingsAt(end - 1),
            Segments = HistorySegments.Between(head?.Segments, 0, end - 1),
        };
        return new(
            position, new(0, 0, end - 1, last),
            from => LogLinkData.Records(log.Rows, from.IsEmpty ? bounds.First : LogKeys.PositionOf(from.Span), end));

        HybridTimestamp TimeOf(long at) => LogLinkData.Records(log.Rows, at, at + 1).First().Timestamp;
    }

    public RestoreStep ReadPage(long contentId, ReadOnlyMemory<byte> from)
    {
        List<ShippedChange> page = [];
        byte[]? next = null;
        long bytes = 0;
        foreach (ShippedChange item in read(from))
        {
            bytes += item.Bytes;
            if (bytes > PageBytes && page.Count > 0)
            {
                next = item.Key.IsEmpty ? LogKeys.OfRecord(item.Revision) : item.Key.ToArray();
                break;
            }

            page.Add(item);
        }

        return new(contentId) { From = from, Page = ShippedChange.Encode(page), Seed = new(position, next) };
    }

    private static HistoryEpoch[] EpochsOf(GroupHead? head) =>
        head?.Epochs ?? [new(HistoryIds.First(Random.Shared.NextInt64()), 0, default)];
}
