using Replication.Cluster.Levels;
using Replication.Geo.State;
using Replication.Log.Machine;
using Replication.Primitives;
using Replication.StateMachines;
using Replication.Storage.Engine;

namespace Replication.Log.Links;

/// <summary>Applies what a link ships to a log. The caller stores the head's bounds and frees trimmed records.
/// </summary>
internal sealed class LogLinkMachine(IRevisionEngine engine, LogHead head) : LinkMachine(engine, head)
{
    private readonly LogHead _head = head;

    protected override bool IsEmpty => LogHead.IsReplaceable(_head.Bounds, _head);

    protected override bool Apply(in ApplyContext context, IEnumerable<ShippedChange> changes, LinkPosition through)
    {
        LogBounds bounds = _head.Bounds;
        List<ShippedChange> records = changes as List<ShippedChange> ?? [.. changes];
        long next = bounds.Next + records.Count;
        if (through.Revision != next - 1 || through.FirstKept is not long first || first > next
            || SettingsOf(through, _head.Settings) is not { } settings
            || !TryWrite(KeySpace.User, records, bounds.Next, _head.Size.NextOffset))
        {
            return false;
        }

        _head.TakeOffset(records.Sum(change => (long)change.Value.Length));
        _head.Settings = settings;
        _head.Bounds = bounds with { First = Math.Max(bounds.First, first), Next = next };
        _head.WrittenThrough = Math.Max(_head.WrittenThrough, records.LastOrDefault().Timestamp.Value);
        return true;
    }

    protected override bool Stage(in ApplyContext context, List<ShippedChange> page)
    {
        Row? last = FindRecord(KeySpace.Staging, last: true);
        return page is []
            || TryWrite(KeySpace.Staging, page, PositionOf(last) + 1 ?? page[0].Revision, LogSize.OffsetAfter(last));
    }

    protected override bool CanSwitchTo(LinkPosition position) => SettingsOf(position, LogSettings.None) is not null;

    protected override void Switched(in ApplyContext context, LinkPosition position)
    {
        long first = PositionOf(FindRecord(KeySpace.User, last: false)) ?? position.Revision + 1;
        _head.Bounds = new LogBounds(first, first, position.Revision + 1);
        _head.WrittenThrough = position.Closed;
        if (_head.Has(Feature.EventStreams))
        {
            _head.Settings = SettingsOf(position, LogSettings.None)!;
            _head.HeadersThrough = Math.Min(_head.HeadersThrough, position.Revision);
            _head.Size =
                LogSize.Uncounted(_head.Bounds, FindRecord(KeySpace.User, last: true)).CountMore(Engine, _head.Bounds);
        }
    }

    // A trim takes no position, so only its timestamp tells whether it arrived before the promotion.
    protected override void Promoted(in ApplyContext context, bool keepsLeases)
    {
        _head.Epochs[^1] =
            _head.Epochs[^1] with { AfterTimestamp = new(Math.Max(_head.WrittenThrough, _head.Progress.Closed)) };
        _head.RestartRetention();
    }

    private static long? PositionOf(Row? record) => record is { } row ? LogKeys.PositionOf(row.Key.Span) : null;

    // Null if they are invalid.
    private LogSettings? SettingsOf(LinkPosition position, LogSettings ifAbsent) =>
        !_head.Has(Feature.EventStreams) || position.Settings is null ? ifAbsent
        : LogSettings.TryDecode(position.Settings) is { } settings
            && settings.Consumers.All(consumer => consumer.Cursor.Position <= position.Revision) ? settings
        : null;

    private Row? FindRecord(KeySpace space, bool last) =>
        Select(state => state.Rows(space, LogKeys.OfRecord(1), LogKeys.OfRecord(long.MaxValue), last).Take(1))
            is [var record] ? record : null;

    private bool TryWrite(KeySpace space, List<ShippedChange> records, long position, long offset)
    {
        if (position < 1 || !records.TrueForAll(record => record.Revision == position++ && record.Timestamp.Value > 0
            && LogBatch.IsRecord(record.Value.Span, _head.Has(Feature.EventStreams) ? record.HeaderBytes : 0)))
        {
            return false;
        }

        foreach (ShippedChange record in records)
        {
            KeyRevisions numbers = _head.Has(Feature.EventStreams)
                ? LogKeys.NumbersOf(offset, record.HeaderBytes, record.Timestamp)
                : LogKeys.NumbersOf(0, 0, record.Timestamp);
            LogRecords.Add(Engine, space, record.Revision, record.Value.Span, numbers);
            _head.NoteHeaders(record.Revision, record.HeaderBytes);
            offset += record.Value.Length;
        }

        return true;
    }
}
