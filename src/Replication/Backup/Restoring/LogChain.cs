using Replication.Backup.Format;
using Replication.Log.Links;
using Replication.Log.Machine;
using Replication.Raft.Primitives;
using Replication.Storage.Engine;
using Replication.Storage.Engine.States;

namespace Replication.Backup.Restoring;

/// <summary>Joins the copies of a log into the state of the newest, without the records that were trimmed since.
/// </summary>
/// <remarks>The copies may come from linked clusters, whose offsets differ, so the offsets start again at 1.</remarks>
internal sealed class LogChain
{
    private readonly BackupLocation _location;
    private readonly RestorePlan _plan;
    private readonly KeyValueStateReader _newest;
    private readonly LogId _id;
    private readonly LogHead _head;

    public LogChain(BackupLocation location, RestorePlan plan, KeyValueStateReader newest, LogId id)
    {
        (_location, _plan, _newest, _id, _head) = (location, plan, newest, id, LogHead.Decode(newest.Metadata));
        _head.Size = new(_head.Bounds.First, _head.Size.Bytes, _head.Size.Bytes + 1);
    }

    public byte[] EncodeHead() => _head.Encode();

    /// <summary>Reads the rows in key order. The bytes of each are valid until the next one.</summary>
    public IEnumerable<KeyValueRecord> Records()
    {
        (long next, long offset) = (_head.Bounds.First, 1);
        foreach (KeyValueRecord row in _newest.Records().SelectMany(WithOlderRecords))
        {
            if (!IsRecord(row))
            {
                yield return row;
                continue;
            }

            yield return LogKeys.PositionOf(row.Key.Span) == next++
                ? row with { Revisions = row.Revisions with { Create = offset } }
                : throw Mismatch();
            offset += row.Value.Length;
        }

        if (next != _head.Bounds.Next)
        {
            throw Mismatch();
        }
    }

    private static bool IsRecord(KeyValueRecord row) =>
        row is { Space: KeySpace.User, Key.Length: LogKeys.RecordKeyBytes };

    // The row with the bounds comes first, and the older records belong between it and the new ones.
    private IEnumerable<KeyValueRecord> WithOlderRecords(KeyValueRecord row, int index) => index > 0 ? [row]
        : _plan.Copies.SkipLast(1).Where(copy => copy.State.Log?.Last >= _head.Bounds.First).SelectMany(ReadKept)
            .Prepend(row);

    private IEnumerable<KeyValueRecord> ReadKept(GroupCopy copy)
    {
        using BlockingStream.Reader data = new(_location, copy.Files);
        KeyValueStateReader reader = new(data, copy.Files[0].Name, KeyValueStateKind.Log, _id);
        foreach (KeyValueRecord row in reader.Records())
        {
            if (IsRecord(row) && LogKeys.PositionOf(row.Key.Span) >= _head.Bounds.First)
            {
                // Another cluster's clock may have been ahead, and no row may be newer than its state.
                yield return row.Timestamp <= _newest.Timestamp ? row : row with
                {
                    Timestamp = _newest.Timestamp,
                    Revisions = row.Revisions with { Mod = LogKeys.TimestampOf(row).Value },
                };
            }
        }
    }

    private BackupException Mismatch() => _location.Damaged(
        _plan.Increments[^1].Files[0].Name, $"does not continue the earlier copies of log '{_plan.Last.Name}'");
}
