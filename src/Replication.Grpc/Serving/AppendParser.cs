using System.Buffers;
using Google.Protobuf;
using Replication.Codecs;
using Replication.Grpc.Api;
using Replication.Grpc.Api.V1;
using Replication.Log.Machine;
using Replication.Primitives;

namespace Replication.Grpc.Serving;

/// <summary>Parses large appends into pooled memory, without an object for each record.</summary>
/// <remarks>It takes fields in the order in which protobuf writes them. The generated parser gets any other request,
/// and every invalid one.</remarks>
internal static class AppendParser
{
    public const int MinBytes = 4 << 10;

    // Fields 1 and 2, with a length: a request's group and records, or a record's value and headers.
    private const byte FirstTag = 0x0A;
    private const byte SecondTag = 0x12;

    // A record's sizes take at most this much more than its tags and lengths.
    private const int MaxRecordGrowth = 2;
    private const int MaxLengthBits = 28;

    /// <summary>Parses a request whose value the caller may release.</summary>
    public static LogAppendRequest ParseSingle(ReadOnlySequence<byte> message)
    {
        SequenceReader<byte> reader = new(message);
        if (message.Length < MinBytes || !TryTake(ref reader, FirstTag, out _))
        {
            return LogAppendRequest.Parser.ParseFrom(message);
        }

        LogAppendRequest request = LogAppendRequest.Parser.ParseFrom(message.Slice(0, reader.Position));
        if (TryTake(ref reader, SecondTag, out ReadOnlySequence<byte> value))
        {
            Memory<byte> memory = PooledBuffer.Rent((int)value.Length);
            value.CopyTo(memory.Span);
            request.Value = ApiConversions.Wrap(memory);
        }

        request.MergeFrom(reader.UnreadSequence);
        return request;
    }

    /// <summary>Parses a request whose <see cref="LogAppendBatchRequest.Encoded"/> the caller may dispose.</summary>
    public static LogAppendBatchRequest ParseBatch(ReadOnlySequence<byte> message) =>
        (message.Length >= MinBytes ? TryParseBatch(message) : null) ?? LogAppendBatchRequest.Parser.ParseFrom(message);

    private static LogAppendBatchRequest? TryParseBatch(ReadOnlySequence<byte> message)
    {
        SequenceReader<byte> reader = new(message);
        if (!TryTake(ref reader, FirstTag, out _))
        {
            return null;
        }

        LogAppendBatchRequest request = LogAppendBatchRequest.Parser.ParseFrom(message.Slice(0, reader.Position));
        int bytes = (int)message.Length;
        EncodedBatch batch =
            new(bytes + Math.Min(bytes / 2, MaxRecordGrowth * LogLimits.MaxBatchRecords), isPooled: true);
        LogHeaderMap? headers = null;
        while (reader.IsNext(SecondTag))
        {
            if (batch.Count == LogLimits.MaxBatchRecords || !TryAdd(ref reader, batch, ref headers))
            {
                return null;
            }
        }

        request.MergeFrom(reader.UnreadSequence);
        request.Encoded = batch;
        return request.Records.Count == 0 ? request : null;
    }

    private static bool TryAdd(ref SequenceReader<byte> reader, EncodedBatch batch, ref LogHeaderMap? headers)
    {
        if (!TryReadLength(ref reader, SecondTag, out int itemBytes))
        {
            return false;
        }

        long end = reader.Consumed + itemBytes;
        if (!TryReadLength(ref reader, FirstTag, out int valueBytes) || valueBytes == 0)
        {
            return false;
        }

        SequenceReader<byte> value = reader;
        reader.Advance(valueBytes);
        if (reader.Consumed >= end)
        {
            return reader.Consumed == end && value.TryCopyTo(batch.Add(valueBytes, headers: null));
        }

        if (!TryTake(ref reader, SecondTag, out ReadOnlySequence<byte> map) || reader.Consumed != end)
        {
            return false;
        }

        (headers ??= new()).Entries.Clear();
        headers.MergeFrom(map);
        return HeaderCodec.Check(headers.Entries, out _) is null
            && value.TryCopyTo(batch.Add(valueBytes, headers.Entries));
    }

    // Leaves the reader where it was if the field is not next.
    private static bool TryTake(ref SequenceReader<byte> reader, byte tag, out ReadOnlySequence<byte> field)
    {
        field = default;
        SequenceReader<byte> ahead = reader;
        if (!TryReadLength(ref ahead, tag, out int length) || !ahead.TryReadExact(length, out field))
        {
            return false;
        }

        reader = ahead;
        return true;
    }

    private static bool TryReadLength(ref SequenceReader<byte> reader, byte tag, out int length)
    {
        length = 0;
        if (!reader.IsNext(tag, advancePast: true))
        {
            return false;
        }

        for (int shift = 0; shift < MaxLengthBits && reader.TryRead(out byte next); shift += 7)
        {
            length |= (next & 0x7F) << shift;
            if (next < 0x80)
            {
                return length <= reader.Remaining;
            }
        }

        return false;
    }
}
