using System.Buffers.Binary;
using System.Collections;
using Replication.Codecs;

namespace Replication.Log.Machine;

/// <summary>Records in the layout of a <see cref="LogBatch"/>. They are decoded only if someone lists them.</summary>
/// <inheritdoc cref="AppendBuffer(int, bool)"/>
internal sealed class EncodedBatch(int maxBytes, bool isPooled)
    : AppendBuffer(maxBytes, isPooled), IReadOnlyList<LogMessage>
{
    private int _largestValueBytes;
    private int _contentBytes;

    public int Count { get; private set; }

    private List<LogMessage> Decoded => field ??= Decode();

    public LogMessage this[int index] => Decoded[index];

    /// <summary>Validates records and copies them.</summary>
    /// <inheritdoc cref="LogArguments.CheckBatch" path="/exception"/>
    public static EncodedBatch Of(IReadOnlyList<LogMessage> records, int maxRecordBytes, int minPooledBytes)
    {
        (int bytes, int headers) = LogArguments.CheckBatch(records, default, maxRecordBytes);
        bytes += (records.Count * LogBatch.SizesBytes) + (headers * HeaderCodec.BytesPerHeader);
        EncodedBatch batch = new(bytes, isPooled: bytes >= minPooledBytes);
        for (int i = 0; i < records.Count; i++)
        {
            LogMessage record = records[i];
            record.Value.Span.CopyTo(batch.Add(record.Value.Length, record.Headers));
        }

        return batch;
    }

    /// <summary>Adds a record that is not empty and has valid headers, and returns the room for its value.</summary>
    public Span<byte> Add(int valueBytes, IReadOnlyDictionary<string, string>? headers)
    {
        int headerBytes = headers is null ? 0 : HeaderCodec.Write(headers, Free[LogBatch.SizesBytes..]);
        Span<byte> record = Extend(LogBatch.SizesBytes + headerBytes + valueBytes);
        BinaryPrimitives.WriteInt32LittleEndian(record, valueBytes);
        BinaryPrimitives.WriteUInt16LittleEndian(record[sizeof(int)..], (ushort)headerBytes);
        _largestValueBytes = Math.Max(_largestValueBytes, valueBytes);
        _contentBytes += valueBytes + headerBytes - ((headers?.Count ?? 0) * HeaderCodec.BytesPerHeader);
        Count++;
        return record[^valueBytes..];
    }

    /// <summary>Tells whether <see cref="LogArguments.CheckBatch"/> would accept the records.</summary>
    public bool IsWithin(int maxRecordBytes) => _largestValueBytes <= maxRecordBytes
        && Count > 0 && Count <= LogLimits.MaxBatchRecords && (Count == 1 || _contentBytes <= LogLimits.MaxBatchBytes);

    public IEnumerator<LogMessage> GetEnumerator() => Decoded.GetEnumerator();

    IEnumerator IEnumerable.GetEnumerator() => GetEnumerator();

    private List<LogMessage> Decode()
    {
        List<LogMessage> records = new(Count);
        LogBatch batch = LogBatch.OfRecords(Records.Span);
        while (batch.TryTake(out ReadOnlySpan<byte> record, out int headerBytes))
        {
            var headers = headerBytes == 0 ? null : HeaderCodec.Read(record[..headerBytes]);
            records.Add(new(record[headerBytes..].ToArray(), headers));
        }

        return records;
    }
}
