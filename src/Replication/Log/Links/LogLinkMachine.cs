using Replication.Geo.State;
using Replication.Log.Machine;
using Replication.StateMachines;
using Replication.Storage.Engine;

namespace Replication.Log.Links;

/// <summary>Applies what a link ships to a log. The caller stores the head's bounds and frees trimmed records.
/// </summary>
internal sealed class LogLinkMachine(IRevisionEngine engine, LogHead head) : LinkMachine(engine, head)
{
    private readonly LogHead _head = head;

    protected override bool IsEmpty => LogHead.IsReplaceable(_head.Bounds, _head);

    protected override bool Apply(in ApplyContext context, List<ShippedChange> changes, LinkPosition through)
    {
        LogBounds bounds = _head.Bounds;
        long next = bounds.Next + changes.Count;
        if (through.Revision != next - 1 || through.FirstKept is not long first || first > next
            || !TryWrite(KeySpace.User, changes, bounds.Next))
        {
            return false;
        }

        _head.Bounds = bounds with { First = Math.Max(bounds.First, first), Next = next };
        _head.WrittenThrough = Math.Max(_head.WrittenThrough, changes.LastOrDefault().Timestamp.Value);
        return true;
    }

    protected override bool Stage(in ApplyContext context, List<ShippedChange> page) => page is []
        || TryWrite(KeySpace.Staging, page, FindRecord(KeySpace.Staging, last: true) + 1 ?? page[0].Revision);

    protected override void Switched(in ApplyContext context, LinkPosition position)
    {
        long first = FindRecord(KeySpace.User, last: false) ?? position.Revision + 1;
        _head.Bounds = new LogBounds(first, first, position.Revision + 1);
        _head.WrittenThrough = position.Closed;
    }

    // A trim takes no position, so only its timestamp tells whether it arrived before the promotion.
    protected override void Promoted(in ApplyContext context, bool keepsLeases) => _head.Epochs[^1] =
        _head.Epochs[^1] with { AfterTimestamp = new(Math.Max(_head.WrittenThrough, _head.Progress.Closed)) };

    private long? FindRecord(KeySpace space, bool last) =>
        Select(state => state.Rows(space, LogKeys.OfRecord(1), LogKeys.OfRecord(long.MaxValue), last).Take(1))
            is [var record] ? LogKeys.PositionOf(record.Key.Span) : null;

    private bool TryWrite(KeySpace space, List<ShippedChange> records, long position)
    {
        if (position < 1 || !records.TrueForAll(record => record.Revision == position++
            && record is { Value.Length: >= 1 and <= LogCommandCodec.RecordBytesMax, Timestamp.Value: > 0 }))
        {
            return false;
        }

        foreach (ShippedChange record in records)
        {
            LogRecords.Add(Engine, space, record.Revision, record.Value.Span, LogKeys.CopiedAt(record.Timestamp));
        }

        return true;
    }
}
