using Replication.Cluster.Levels;
using Replication.Codecs;
using Replication.Geo.State;
using Replication.Hosting;
using Replication.Log.Links;
using Replication.Log.Machine;
using Replication.StateMachines;
using Replication.Storage.Engine;
using Replication.Storage.Identity;
using Replication.Storage.Manifests;

namespace Replication.Salvage;

/// <summary>Rebuilds a log. A marked record takes the place of each lost one, so that positions stay valid.</summary>
internal sealed class LogRebuild(LsmEngine engine, GroupRecord record, GroupReport report)
    : GroupRebuild(engine, record, report)
{
    // Records with one timestamp are a batch, which a link sends in one message.
    private const int RecordsPerTimestamp = 1024;

    private static readonly byte[] LostHeader = [.. "replication-lost"u8, 255, .. "true"u8, 255];

    private long? _exactThrough;

    // How many records the lost entries had, as far as later conditions have shown it.
    private long _shift;

    private LogBounds Bounds => Engine.TryGetApplied(LogKeys.Bounds.Span, out KeyValueRecord row)
        ? LogBounds.Read(row.Value.Span)
        : LogBounds.Empty;

    protected override void Import(DamagedTables tables)
    {
        Manifest manifest = tables.Manifest;
        LogHead? head = manifest.Metadata.IsEmpty ? null : LogHead.Decode(manifest.Metadata);
        LogBounds bounds = head?.Bounds ?? ReadBounds(tables);
        bounds = bounds with { FirstStored = bounds.First };
        head?.Bounds = bounds;
        head?.Size = new(bounds.First, Bytes: 0, NextOffset: 1);
        byte[] encoded = new byte[LogKeys.BoundsBytes];
        bounds.Write(encoded);
        List<KeyRange> lostMetadata = [];
        Install(manifest, head, ReadRecords(tables, bounds, head)
            .Prepend(new(LogKeys.Bounds, encoded, manifest.Id.Index, manifest.Timestamp))
            .Concat(tables.ReadMetadata(lostMetadata)));

        // A link may be about to replace the records by its staged ones.
        _exactThrough = lostMetadata.Count > 0 ? 0 : null;
        Checkpoint(head);
    }

    protected override ICheckpointedStateMachine OpenMachine(bool isRestoredCopy) =>
        new LogStateMachine(Engine, Engine.Store.Folder.Files) { IsRestoredCopy = isRestoredCopy };

    protected override bool IsClientWrite(ReadOnlyMemory<byte> command) => LogStateMachine.NeedsPrimary(command);

    protected override void LoseEntries() => _exactThrough ??= Bounds.Next - 1;

    protected override IEnumerable<byte[]> Prerequisites(IEnumerable<ReadOnlyMemory<byte>> commands) =>
        Engine.Metadata is not LogHead head
        || (!head.Has(Feature.EventStreams) && commands.Any(command => LogStreamMachine.Handles(command.Span)))
            ? [new LogUpkeep(1, Random.Shared.NextInt64()) { Format = GroupFormat.Upgraded }.ToPayload()]
            : [];

    protected override byte[]? Adapt(ReadOnlyMemory<byte> command)
    {
        if (_exactThrough is not long exact)
        {
            return null;
        }

        if (LogBatch.TryRead(command.Span, out LogBatch batch))
        {
            // An empty command changes nothing. A condition that once failed could hold at the lower positions.
            // The batch of an import may have landed after its expected position, which the machine decides.
            return Accept(batch.Condition) ? LogBatch.WithoutCondition(command.Span)
                : ImportBatch.FindCarrier(batch) is null ? [] : null;
        }

        // Later records have moved down, so the original trim would also take records that it had kept.
        return command.Span is [LogCommandCodec.Version, (byte)LogCommandKind.Trim, ..]
            && LogCommandCodec.TryRead(command.Span, out _, out _, out long before) && before > exact + 1
                ? LogCommandCodec.TrimPayload(CommandEnvelope.ForCommand(default), exact + 1, new ExactBufferWriter())
                    [CommandEnvelope.Plain.Length..]
                : null;
    }

    protected override GroupHead? Finish(in ApplyContext context)
    {
        long first = Bounds.First;
        Losses.RemoveAll(loss => loss.Positions?.Last < first);
        if (_exactThrough is long exact)
        {
            Losses.Add(new(LossKind.Writes) { Positions = (exact + 1, long.MaxValue) });
        }

        LogHead? head = Engine.CheckpointMetadata.IsEmpty ? null : LogHead.Decode(Engine.CheckpointMetadata);
        if (head is null || Losses.Count == 0)
        {
            return head;
        }

        Unlink(head, _ => false);
        head.RestartRetention();

        // Later records may have moved, so their old cursors must fail, and consumers must get them again.
        head.Revision = Math.Min(head.Revision, _exactThrough ?? long.MaxValue);
        head.BeginEpoch(Random.Shared.NextInt64(), new HybridTimestamp(long.MaxValue));
        long resume = Math.Max(head.Revision, first - 1);
        head.Bounds = Bounds;
        head.Settings = head.Settings with
        {
            Consumers = Array.ConvertAll(
                head.Settings.Consumers,
                each => new StoredConsumer(each.Name, CursorAt(ResumeOf(each.Cursor.Position)))),
        };
        return head;

        // A commit is refused if its record is lost or has moved, and a later trim may have passed the older one.
        long ResumeOf(long position) => Math.Clamp(position, _exactThrough is null ? 0 : first - 1, resume);

        LogCursor CursorAt(long position) => new(head.HistoryOf(position).Id, position, default);
    }

    private static LogBounds ReadBounds(DamagedTables tables)
    {
        List<KeyRange> lost = [];
        Row row = tables.Rows(KeySpace.User, withStream: false, lost).FirstOrDefault();
        return lost.Count == 0 && row.Key.Span.SequenceEqual(LogKeys.Bounds.Span) ? LogBounds.Read(row.Stored.Span)
            : tables.TreeOf(KeySpace.User).Bounds is (long first and > 0, long next) ? new(first, first, next)
            : LogBounds.Empty;
    }

    // The cursor of a record that is younger than the end of its history would be refused.
    private static long EndOfHistoryAt(long position, LogHead? head) => (head?.Epochs ?? [])
        .Where(epoch => epoch.AfterRevision >= position).Select(epoch => epoch.AfterTimestamp.Value)
        .Append(long.MaxValue).Min();

    // Offsets are counted again, because the size of a lost record is unknown.
    private static KeyValueRecord Counted(KeyValueRecord record, LogHead? head) =>
        record with { Revisions = record.Revisions with { Create = head?.TakeOffset(record.Value.Length) ?? 0 } };

    // Tells whether the lost entries can have made a condition true. Producers probe with the highest position.
    private bool Accept(LogAppendCondition condition)
    {
        long next = Bounds.Next;
        bool hasEnded = Engine.Metadata is LogHead head && !head.HasHistory(condition.ExpectedHistoryId)
            && Array.Exists(head.Epochs, epoch => epoch.HistoryId == condition.ExpectedHistoryId);
        if (hasEnded || condition.ExpectedPosition == long.MaxValue || condition.ExpectedPosition - next < _shift)
        {
            return false;
        }

        _shift = (condition.ExpectedPosition - next) ?? _shift;
        return true;
    }

    private IEnumerable<KeyValueRecord> ReadRecords(DamagedTables tables, LogBounds bounds, LogHead? head)
    {
        Manifest manifest = tables.Manifest;
        KeyValueRecord end = new(LogKeys.OfRecord(bounds.Next), default, manifest.Id.Index, manifest.Timestamp);
        byte[] header = head.Has(Feature.EventStreams) ? LostHeader : [];
        byte[] value = [.. header, .. "null"u8];
        (long next, long earliest) = (bounds.First, 0);
        foreach (KeyValueRecord record in Intact().Append(end))
        {
            (long position, long time) = (LogKeys.PositionOf(record.Key.Span), LogKeys.TimestampOf(record).Value);
            if (position > next)
            {
                Losses.Add(new(LossKind.Missing) { Positions = (next, position - 1) });
                head?.NoteHeaders(position - 1, header.Length);
            }

            for (; next < position; next++)
            {
                long latest = Math.Min(time - 1, EndOfHistoryAt(next, head));
                HybridTimestamp at = new(Math.Max(earliest, latest - ((position - next) / RecordsPerTimestamp)));
                KeyValueRecord lost = new(LogKeys.OfRecord(next), value, record.Version, at);
                yield return Counted(lost with { Revisions = LogKeys.NumbersOf(0, header.Length) }, head);
            }

            if (position < bounds.Next)
            {
                (next, earliest) = (position + 1, time);
                yield return Counted(record, head);
            }
        }

        IEnumerable<KeyValueRecord> Intact()
        {
            StreamBounds kept = new(bounds.First, bounds.Next);
            foreach (Row row in tables.Rows(KeySpace.User, withStream: true, lost: []))
            {
                if (kept.Contains(row.Key.Span) && tables.TryRead(row, out KeyValueRecord record))
                {
                    yield return record;
                }
            }
        }
    }
}
