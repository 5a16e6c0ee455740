using Replication.Geo;
using Replication.Geo.Shell;
using Replication.Geo.State;
using Replication.Groups.Shell;
using Replication.Log.Links;
using Replication.Log.Machine;
using Replication.Storage.Engine.Snapshots;

namespace Replication.Log.Shell;

/// <summary>Reads a log for its links. Its records are both its state and its history.</summary>
internal sealed class LogLinkData(GroupClient group, LogStateMachine machine) : ILinkedData
{
    public GroupKind Kind => GroupKind.ReplicatedLog;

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

    public byte[] SkipTo(byte[] start, long position) =>
        start.Length == LogKeys.RecordKeyBytes && LogKeys.PositionOf(start) >= position
            ? start
            : LogKeys.OfRecord(position);

    public string? FindOutboxStore(EngineSnapshot state) =>
        state.Metadata is LogHead head && head.Revision >= head.Bounds.First && head.HeadersThrough >= head.Revision
            ? OriginOf(Records(state, head.Revision, head.Bounds.Next).FirstOrDefault())?.Store
            : null;

    public List<OutboxWrite> FindOutboxWrites(ReadOnlyMemory<byte> payload)
    {
        List<OutboxWrite> writes = [];
        foreach (ShippedChange record in OutboxOrigin.MayBeIn(payload.Span) ? ShippedChange.Decode(payload) ?? [] : [])
        {
            if (OriginOf(record) is { } origin)
            {
                writes.Add(new(origin.Store, origin.Revision, record.Revision));
            }
        }

        return writes;
    }

    public IEnumerable<ShippedChange> ReadDifferences(EngineSnapshot state, long after) =>
        Records(state, Math.Max(after + 1, BoundsOf(state).First), BoundsOf(state).Next);

    // Only retention waits for a standby.
    public bool LacksHold(long id, long revision) =>
        machine.PublishedHead is { IsPrimary: true } head && RetentionRules.Waits(head)
        && head.HoldOf(id) != revision;

    // The hold of a deleted link has no effect, and the next probe repeats a proposal that failed.
    public async ValueTask HoldAsync(long id, long? revision, CancellationToken cancellationToken)
    {
        if (revision is long position && LacksHold(id, position))
        {
            await group.ProposeAsync(LogControl.Hold(new(id, position)).ToPayload(), cancellationToken)
                .ConfigureAwait(false);
        }
    }

    // Only snapshot reads ask for ticks, and a log serves none.
    public ValueTask TickAsync(HybridTimestamp after, CancellationToken cancellationToken) => ValueTask.CompletedTask;

    public ValueTask<ArbiterClaim?> ArbitrateAsync(
        long link, ArbiterClaim claim, CancellationToken cancellationToken) =>
        throw new LinkException(
            LinkError.Incompatible, $"The arbiter '{group.Name}' is a log. Name a key-value store.");

    private static OutboxOrigin? OriginOf(ShippedChange record) =>
        record.HeaderBytes > 0 && record.HeaderBytes <= record.Value.Length
            ? OutboxOrigin.TryRead(record.Value.Span[..(int)record.HeaderBytes])
            : null;

    private static LogBounds BoundsOf(EngineSnapshot state) => ((LogHead)state.Metadata!).Bounds;

    public static IEnumerable<ShippedChange> Records(EngineSnapshot state, long from, long end) =>
        state.Scan(LogKeys.OfRecord(from), LogKeys.OfRecord(end)).Select(record => new ShippedChange(
            LogKeys.PositionOf(record.Key.Span), LogKeys.TimestampOf(record), default, record.Value, IsDelete: false)
        {
            HeaderBytes = LogKeys.HeaderBytesOf(record.Revisions),
        });

    private static List<ShippedChange>? ReadPage(EngineSnapshot state, long from, long end, int maxBytes)
    {
        if (from < BoundsOf(state).First || from > end)
        {
            return null;
        }

        List<ShippedChange> page = [];
        foreach (ShippedChange record in Records(state, from, end))
        {
            // A page never ends inside a batch. Only the records of one batch share a timestamp.
            if (maxBytes <= 0 && page is [.., var last] && record.Timestamp != last.Timestamp)
            {
                break;
            }

            page.Add(record);
            maxBytes -= record.Bytes;
        }

        return page;
    }
}
