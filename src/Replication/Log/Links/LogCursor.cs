using Replication.Geo.State;
using Replication.Kv;
using Replication.Primitives;

namespace Replication.Log.Links;

/// <summary>Identifies the last record that a reader has passed. A failover reuses positions, so those alone do not.
/// </summary>
/// <param name="HistoryId">The history in which it was appended; 0 if the log had no link yet.</param>
/// <param name="Position">Its position; 0 for no record.</param>
/// <param name="Timestamp">Its timestamp; 0 if the reader started after it.</param>
internal readonly record struct LogCursor(long HistoryId, long Position, HybridTimestamp Timestamp)
{
    /// <summary>Tells whether the record belongs to a state's history, even if it was trimmed.</summary>
    public bool IsIn(LogHead? head) => Position == 0 || (head is null
        ? HistoryId == 0
        : head.Check(new(0, HistoryId == 0 ? head.Epochs[0].HistoryId : HistoryId, Position, Timestamp))
            == StoreError.None);

    public LogCursor MoveTo(long position, HybridTimestamp timestamp, LogHead? head)
    {
        LogCursor next = position > Position ? new(0, position, timestamp) : this;
        HistoryEpoch? origin = head?.Epochs.LastOrDefault(epoch => epoch.AfterRevision < next.Position);
        return next with { HistoryId = origin?.HistoryId ?? 0 };
    }
}
