using Replication.Backup.Format;
using Replication.Hosting;
using Replication.Log;
using Replication.Log.Links;
using Replication.Log.Machine;
using Replication.Storage.Engine;
using Replication.Storage.Engine.States;

namespace Replication.Backup.Restoring;

/// <summary>Records that were appended together.</summary>
/// <param name="From">The first position.</param>
/// <param name="Before">The position after the last.</param>
/// <param name="Bytes">Their stored size.</param>
/// <param name="Timestamp">Their log time.</param>
/// <param name="Origin">The writes whose events they are; null if no outbox sent them.</param>
internal readonly record struct CopiedBatch(
    long From, long Before, long Bytes, HybridTimestamp Timestamp, OutboxOrigin? Origin);

/// <summary>Reads the copies of a log that have a <see cref="LogExtent"/>. All methods block.</summary>
internal static class LogCopies
{
    public static LogHead ReadHead(BackupLocation location, GroupCopy copy)
    {
        using BlockingStream.Reader data = new(location, copy.Files);
        return LogHead.Decode(Open(data, copy).Metadata);
    }

    /// <summary>Reads the records from a position on, each once. The bytes of each are valid until the next.</summary>
    public static IEnumerable<KeyValueRecord> ReadRecords(
        BackupLocation location, IEnumerable<GroupCopy> copies, long first)
    {
        long next = first;
        foreach (GroupCopy copy in copies)
        {
            if (copy.State.Log!.Last < next)
            {
                continue;
            }

            using BlockingStream.Reader data = new(location, copy.Files);
            foreach (KeyValueRecord row in Open(data, copy).Records())
            {
                if (row is { Space: KeySpace.User, Key.Length: LogKeys.RecordKeyBytes }
                    && LogKeys.PositionOf(row.Key.Span) == next)
                {
                    next++;
                    yield return row;
                }
            }

            if (next != copy.State.Log.Last + 1)
            {
                throw location.Damaged(
                    copy.Files[0].Name, $"does not continue the earlier copies of log '{copy.State.Name}'");
            }
        }
    }

    public static IEnumerable<CopiedBatch> ReadBatches(
        BackupLocation location, IEnumerable<GroupCopy> copies, long first)
    {
        CopiedBatch batch = new(first, first, 0, default, null);
        foreach (KeyValueRecord row in ReadRecords(location, copies, first))
        {
            // Only the records of one batch share a timestamp. The last one of an outbox's batch has its origin.
            HybridTimestamp time = LogKeys.TimestampOf(row);
            if (batch.Before > batch.From && (time != batch.Timestamp || batch.Origin is not null))
            {
                yield return batch;
                batch = new(batch.Before, batch.Before, 0, default, null);
            }

            OutboxOrigin? origin = OutboxOrigin.TryRead(row.Value.Span[..LogKeys.HeaderBytesOf(row.Revisions)]);
            batch = new(batch.From, batch.Before + 1, batch.Bytes + row.Value.Length, time, origin);
        }

        if (batch.Before > batch.From)
        {
            yield return batch;
        }
    }

    private static KeyValueStateReader Open(Stream data, GroupCopy copy) =>
        new(data, copy.Files[0].Name, KeyValueStateKind.Log, RestorePlan.AnyEntry);
}
