using Replication.Geo;
using Replication.Geo.Shell;
using Replication.Geo.State;
using Replication.Log.Links;
using Replication.Log.Machine;
using Replication.Primitives;
using Replication.Storage.Engine.Snapshots;

namespace Replication.Log.Shell;

/// <summary>Reads a log for its links. Its records are both its state and its history.</summary>
internal sealed class LogLinkData(string name) : ILinkedData
{
    public GroupKind Kind => GroupKind.ReplicatedLog;

    // The entry of the first link creates the head.
    public ValueTask PrepareAsync(CancellationToken cancellationToken) => ValueTask.CompletedTask;

    public bool IsEmpty(EngineSnapshot state) =>
        LogHead.IsReplaceable(LogKeys.ReadBounds(state), (LogHead?)state.Metadata);

    public (List<ShippedChange> Changes, long Revision, HybridTimestamp Timestamp)? ReadChanges(
        EngineSnapshot state, long after, byte[] prefix, int maxBytes) =>
        ReadPage(state, after + 1, BoundsOf(state).Next, maxBytes) is { } page
            ? (page, after + page.Count, page.LastOrDefault().Timestamp)
            : null;

    public (List<ShippedChange> Page, byte[]? Next)? ReadSnapshot(
        EngineSnapshot state, long revision, byte[] prefix, byte[] start, int maxBytes)
    {
        long from = start.Length == LogKeys.RecordKeyBytes ? LogKeys.PositionOf(start) : BoundsOf(state).First;
        return ReadPage(state, from, revision + 1, maxBytes) is { } page
            ? (page, from + page.Count > revision ? null : LogKeys.OfRecord(from + page.Count))
            : null;
    }

    public IEnumerable<ShippedChange> ReadDifferences(EngineSnapshot state, long after) =>
        Records(state, Math.Max(after + 1, BoundsOf(state).First), BoundsOf(state).Next);

    // A trim waits for no reader, and so for no standby.
    public ValueTask HoldAsync(long id, long? revision, CancellationToken cancellationToken) => ValueTask.CompletedTask;

    // Only snapshot reads ask for ticks, and a log serves none.
    public ValueTask TickAsync(HybridTimestamp after, CancellationToken cancellationToken) => ValueTask.CompletedTask;

    public ValueTask<ArbiterClaim?> ArbitrateAsync(
        long link, ArbiterClaim claim, CancellationToken cancellationToken) =>
        throw new LinkException(LinkError.Incompatible, $"The arbiter '{name}' is a log. Name a key-value store.");

    private static LogBounds BoundsOf(EngineSnapshot state) => ((LogHead)state.Metadata!).Bounds;

    private static IEnumerable<ShippedChange> Records(EngineSnapshot state, long from, long end) =>
        state.Scan(LogKeys.OfRecord(from), LogKeys.OfRecord(end)).Select(record => new ShippedChange(
            LogKeys.PositionOf(record.Key.Span), LogKeys.TimestampOf(record), default, record.Value, IsDelete: false));

    private static List<ShippedChange>? ReadPage(EngineSnapshot state, long from, long end, int maxBytes)
    {
        if (from < BoundsOf(state).First || from > end)
        {
            return null;
        }

        List<ShippedChange> page = [];
        foreach (ShippedChange record in Records(state, from, end))
        {
            page.Add(record);
            if ((maxBytes -= record.Bytes) <= 0)
            {
                break;
            }
        }

        return page;
    }
}
