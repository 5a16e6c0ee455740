using Replication.Backup.Format;
using Replication.Hosting;
using Replication.Log.Links;
using Replication.Log.Machine;
using Replication.Storage.Engine;
using Replication.Storage.Engine.Snapshots;
using Replication.Storage.Engine.States;

namespace Replication.Backup.Creating;

/// <summary>Writes an incremental copy of a log: its whole state without the records of the previous backup. So the
/// newest copy alone decides the trims, the consumers and the retention policy.</summary>
internal static class LogExport
{
    /// <summary>Decides which records to copy. Returns null for a custom engine, whose copies are full.</summary>
    public static LogExtent? Plan(IKeyValueSnapshot snapshot, LogExtent? previous)
    {
        if (snapshot is not EngineSnapshot { Metadata: LogHead head } state)
        {
            return null;
        }

        LogExtent now = new(HeadOrigin.Of(head).HistoryId, head.Bounds.First, head.Revision, TimeOf(head.Revision));

        // A standby that lacks a trim has records which the previous backup does not. A log whose disks were rolled
        // back keeps its history id, but has other records.
        bool continues = previous is { LastTimestamp: not 0 } && head.IsCounted && previous.HistoryId == now.HistoryId
            && previous.First <= now.First && TimeOf(previous.Last) == previous.LastTimestamp;
        return continues ? now with { After = previous!.Last } : now;

        long TimeOf(long position) => position >= head.Bounds.First && position <= head.Revision
            && state.Find(KeySpace.User, LogKeys.OfRecord(position)) is { } row ? LogKeys.TimestampOf(row).Value : 0;
    }

    public static void WriteAfter(Stream destination, EngineSnapshot state, long position) => KeyValueStateForm.Write(
        destination, KeyValueStateKind.Log, state,
        space => space != KeySpace.User ? [] : state.Rows(space, default, LogKeys.OfRecord(0))
            .Concat(state.Rows(space, LogKeys.OfRecord(position + 1), default)));
}
