using Replication.Backup.Format;
using Replication.Hosting;
using Replication.Log.Links;
using Replication.Log.Machine;
using Replication.Storage.Engine.States;

namespace Replication.Backup.Restoring;

/// <summary>Joins the copies of a log into the state of the newest, without the records that were trimmed since or that
/// its <see cref="LogCut"/> leaves out.</summary>
/// <remarks>The copies may come from linked clusters, whose offsets differ, so the offsets start again at 1.</remarks>
internal sealed class LogChain
{
    private readonly BackupLocation _location;
    private readonly RestorePlan _plan;
    private readonly KeyValueStateReader _newest;
    private readonly LogHead _head;
    private readonly LogBounds _bounds;

    public LogChain(BackupLocation location, RestorePlan plan, KeyValueStateReader newest)
    {
        (_location, _plan, _newest, _head) = (location, plan, newest, LogHead.Decode(newest.Metadata));
        _bounds = plan.Cut is null ? _head.Bounds : new(plan.Cut.First, plan.Cut.First, plan.Cut.Next);
        long bytes = plan.Cut?.Bytes ?? _head.Size.Bytes;
        _head.Size = new(_bounds.First, bytes, bytes + 1);
        if (plan.Cut is { Through: long through })
        {
            LogHead settings = plan.Earlier is null ? _head : LogCopies.ReadHead(location, plan.Earlier.Copies.Last());
            _head.Settings = settings.Settings.Through(new(_head.HistoryOf(through).Id, through, default));
            _head.Bounds = _bounds with { Next = through + 1 };
            _head.HeadersThrough = Math.Min(_head.HeadersThrough, _bounds.Next - 1);
        }
    }

    /// <summary>Encodes the head at the last record that keeps its position, where the new history branches.</summary>
    public byte[] EncodeHead() => _head.Encode();

    /// <summary>Adds the records that have moved to a head whose history has branched.</summary>
    public void Extend(LogHead branched) => branched.Bounds = _bounds;

    /// <summary>Reads the rows in key order. The bytes of each are valid until the next one.</summary>
    public IEnumerable<KeyValueRecord> Records()
    {
        // The row with the bounds comes first.
        byte[] bounds = new byte[LogKeys.BoundsBytes];
        _bounds.Write(bounds);
        yield return _newest.Records().First() with { Value = bounds };

        IReadOnlyList<(long From, long Before)> kept = _plan.Cut?.Kept ?? [(_bounds.First, _bounds.Next)];
        (long next, long offset, int range) = (_bounds.First, 1, 0);
        foreach (KeyValueRecord row in LogCopies.ReadRecords(_location, _plan.Copies, _bounds.First))
        {
            long position = LogKeys.PositionOf(row.Key.Span);
            range += position >= kept[range].Before ? 1 : 0;
            if (range == kept.Count)
            {
                break;
            }

            if (position >= kept[range].From)
            {
                // Another cluster's clock may have been ahead, and no row may be newer than its state.
                bool isAhead = row.Timestamp > _newest.Timestamp;
                yield return row with
                {
                    Key = position == next ? row.Key : LogKeys.OfRecord(next),
                    Timestamp = isAhead ? _newest.Timestamp : row.Timestamp,
                    Revisions = row.Revisions with
                    {
                        Create = offset,
                        Mod = isAhead ? LogKeys.TimestampOf(row).Value : row.Revisions.Mod,
                    },
                };
                (next, offset) = (next + 1, offset + row.Value.Length);
            }
        }

        if (next != _bounds.Next)
        {
            throw _location.Damaged(_plan.Copies.Last().Files[0].Name, $"lacks records of log '{_plan.Last.Name}'");
        }
    }
}
