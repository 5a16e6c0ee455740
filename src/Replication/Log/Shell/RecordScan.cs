using Replication.Codecs;
using Replication.Hosting;
using Replication.Log.Machine;
using Replication.Storage.Engine;
using Replication.Storage.Engine.Snapshots;
using Replication.Storage.Tables;

namespace Replication.Log.Shell;

/// <summary>Reads a range of a log's records. Small neighbours share an array, and equal headers a dictionary.
/// </summary>
internal static class RecordScan
{
    // A caller that keeps one record keeps at most this much alive.
    private const int SharedBytes = 16 << 10;

    public static IEnumerable<(LogRecord Record, int Bytes)> Read(IKeyValueSnapshot snapshot, long from, long end) =>
        snapshot is EngineSnapshot state
            ? ReadStream(state, from, end)
            : snapshot.Scan(LogKeys.OfRecord(from), LogKeys.OfRecord(end)).Select(record => (new LogRecord
            {
                Position = LogKeys.PositionOf(record.Key.Span),
                Timestamp = LogKeys.TimestampOf(record),
                Value = record.Value,
            }, record.Value.Length));

    private static IEnumerable<(LogRecord, int)> ReadStream(EngineSnapshot state, long from, long end)
    {
        Memory<byte> free = default;
        ReadOnlyMemory<byte> encoded = default;
        IReadOnlyDictionary<string, string>? headers = null;
        using ReadAhead ahead = new(ReadAhead.ScanBytes);
        using Cursor cursor = state.OpenCursor(KeySpace.User, LogKeys.OfRecord(from), LogKeys.OfRecord(end));
        for (bool hasRow = cursor.Seek(default); hasRow; hasRow = cursor.MoveNext())
        {
            long position = LogKeys.PositionOf(cursor.Key);
            Row row = new(KeySpace.User, default, Copy(cursor.Content, end - position, ref free), isBorrowed: false);
            ReadOnlyMemory<byte> stored = row.HasAddress ? state.NextRecordOf(row, ahead).Value : row.Stored;
            int headerBytes = LogKeys.HeaderBytesOf(row.Revisions);
            LogRecord record =
                new() { Position = position, Timestamp = LogKeys.TimestampOf(row), Value = stored[headerBytes..] };
            if (headerBytes > 0 && !stored.Span[..headerBytes].SequenceEqual(encoded.Span))
            {
                encoded = stored[..headerBytes];
                headers = HeaderCodec.Read(encoded.Span);
            }

            yield return (headerBytes == 0 ? record : record with { Headers = headers! }, stored.Length);
        }
    }

    private static Memory<byte> Copy(ReadOnlySpan<byte> payload, long recordsLeft, ref Memory<byte> free)
    {
        if (free.Length < payload.Length)
        {
            free = new byte[payload.Length * Math.Clamp(SharedBytes / payload.Length, 1, recordsLeft)];
        }

        Memory<byte> copy = free[..payload.Length];
        payload.CopyTo(copy.Span);
        free = free[payload.Length..];
        return copy;
    }
}
