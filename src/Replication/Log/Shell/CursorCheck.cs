using Replication.Kv;
using Replication.Log.Links;
using Replication.Log.Machine;
using Replication.Primitives;
using Replication.Storage.Engine;
using Replication.Storage.Engine.Snapshots;

namespace Replication.Log.Shell;

/// <summary>Compares a reader's cursor with one state of a log.</summary>
/// <remarks>The history id also identifies a trimmed record. The timestamp also identifies a record of a log without
/// a history id, and one that a lost majority committed in place of an entry that the recovered node kept.</remarks>
internal readonly struct CursorCheck(IKeyValueSnapshot snapshot)
{
    public LogBounds Bounds { get; } = LogKeys.ReadBounds(snapshot);

    private LogHead? Head => (LogHead?)(snapshot as EngineSnapshot)?.Metadata;

    public bool Includes(LogCursor cursor) => cursor.Position == 0
        || (cursor.Position < Bounds.Next && CheckHistory(cursor) == StoreError.None
            && (cursor.Timestamp == default || (TimestampAt(cursor.Position) ?? cursor.Timestamp) == cursor.Timestamp));

    /// <summary>Tells whether this is a standby that may still receive the cursor's record.</summary>
    public bool Awaits(LogCursor cursor) => Head is { IsPrimary: false } head && cursor.Position >= Bounds.Next
        && (!head.HasData || CheckHistory(cursor) == StoreError.FutureRevision);

    public LogCursor CursorAt(long position) => new(HistoryOf(position).Id, position, TimestampAt(position) ?? default);

    /// <summary>Gets the history in which a position was written, and the first position of the next one.</summary>
    public (long Id, long End) HistoryOf(long position)
    {
        long end = long.MaxValue;
        for (int at = (Head?.Epochs.Length ?? 0) - 1; at >= 0; at--)
        {
            (long id, long after, _) = Head!.Epochs[at];
            if (after < position)
            {
                return (id, end);
            }

            end = after + 1;
        }

        return (0, end);
    }

    // A cursor without a history id predates the head, and so belongs to the first history.
    private StoreError CheckHistory(LogCursor cursor) => Head is not { } head
        ? (cursor.HistoryId == 0 ? StoreError.None : StoreError.SessionLost)
        : head.Check(new(
            0, cursor.HistoryId == 0 ? head.Epochs[0].HistoryId : cursor.HistoryId, cursor.Position, cursor.Timestamp));

    private HybridTimestamp? TimestampAt(long position)
    {
        Span<byte> key = stackalloc byte[LogKeys.RecordKeyBytes];
        LogKeys.WriteRecord(key, position);

        // The built-in engine knows the timestamp without reading the value.
        return snapshot is EngineSnapshot state
            ? (state.Find(KeySpace.User, key) is { } version ? LogKeys.TimestampOf(version) : null)
            : (snapshot.TryGet(key, out KeyValueRecord record) ? LogKeys.TimestampOf(record) : null);
    }
}
