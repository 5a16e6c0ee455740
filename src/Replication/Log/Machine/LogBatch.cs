using System.Buffers.Binary;
using Replication.Cluster.Levels;
using Replication.Codecs;
using Replication.StateMachines;

namespace Replication.Log.Machine;

/// <summary>The command that appends a batch: the format, the kind, the expected position and history id (8 bytes
/// each, -1 for any), and for each record the sizes of its value (4) and headers (2), the headers and the value.
/// </summary>
internal ref struct LogBatch
{
    public const int SizesBytes = sizeof(int) + sizeof(ushort);

    private const int PrefixBytes = 2 + (2 * sizeof(long));
    private const long Any = -1;

    private ReadOnlySpan<byte> _rest;

    public LogAppendCondition Condition { get; private init; }

    public bool HasHeaders { get; private set; }

    /// <summary>Gets the size of its largest record, with the headers.</summary>
    public int LargestBytes { get; private set; }

    public int Count { get; private set; }

    public static bool IsOne(ReadOnlySpan<byte> command) =>
        command is [GroupFormat.Upgraded, (byte)LogCommandKind.Batch, ..];

    /// <inheritdoc cref="AppendBuffer.ToPayload" path="/summary"/>
    /// <inheritdoc cref="LogArguments.CheckBatch" path="/exception"/>
    public static ReadOnlyMemory<byte> ToPayload(
        in CommandEnvelope envelope, IReadOnlyList<LogMessage> records, LogAppendCondition condition,
        int maxRecordBytes, int minPooledBytes = int.MaxValue)
    {
        LogArguments.CheckCondition(condition);
        Span<byte> prefix = stackalloc byte[PrefixBytes];
        (prefix[0], prefix[1]) = (GroupFormat.Upgraded, (byte)LogCommandKind.Batch);
        Span<byte> rest = prefix[2..];
        LittleEndian.Write(ref rest, condition.ExpectedPosition ?? Any, condition.ExpectedHistoryId ?? Any);
        if (records is EncodedBatch encoded && encoded.IsWithin(maxRecordBytes))
        {
            return encoded.ToPayload(envelope, prefix);
        }

        using EncodedBatch copy = EncodedBatch.Of(records, maxRecordBytes, minPooledBytes);
        return copy.ToPayload(envelope, prefix);
    }

    /// <summary>Reads valid records without a prefix.</summary>
    public static LogBatch OfRecords(ReadOnlySpan<byte> records) => new() { _rest = records };

    /// <summary>Validates a whole command, so that none of a malformed one is applied.</summary>
    public static bool TryRead(ReadOnlySpan<byte> command, out LogBatch batch)
    {
        batch = default;
        if (!IsOne(command) || command.Length <= PrefixBytes)
        {
            return false;
        }

        (long position, long history) = (LittleEndian.At(command[2..], 0), LittleEndian.At(command[2..], 1));
        batch = new()
        {
            _rest = command[PrefixBytes..],
            Condition = new()
            {
                ExpectedPosition = position == Any ? null : position,
                ExpectedHistoryId = history == Any ? null : history,
            },
        };
        LogBatch copy = batch;
        while (copy.TryTake(out ReadOnlySpan<byte> record, out int headerBytes))
        {
            batch.HasHeaders |= headerBytes > 0;
            (batch.LargestBytes, batch.Count) = (Math.Max(batch.LargestBytes, record.Length), batch.Count + 1);
            if (!IsRecord(record, headerBytes))
            {
                return false;
            }
        }

        return copy._rest.IsEmpty;
    }

    /// <summary>Copies a valid command so that it appends at any position of any history.</summary>
    public static byte[] WithoutCondition(ReadOnlySpan<byte> command)
    {
        byte[] copy = command.ToArray();
        Span<byte> condition = copy.AsSpan(2);
        LittleEndian.Write(ref condition, Any, Any);
        return copy;
    }

    /// <summary>Tells whether bytes are headers of a given size, followed by a value.</summary>
    public static bool IsRecord(ReadOnlySpan<byte> record, long headerBytes) =>
        headerBytes >= 0 && record.Length - headerBytes is >= 1 and <= LogArguments.RecordBytesMax
        && (headerBytes == 0 || HeaderCodec.IsValid(record[..(int)headerBytes]));

    /// <summary>Takes the next record as it is stored: its headers, then its value.</summary>
    public bool TryTake(out ReadOnlySpan<byte> record, out int headerBytes)
    {
        record = default;
        headerBytes = 0;
        if (_rest.Length < SizesBytes)
        {
            return false;
        }

        headerBytes = BinaryPrimitives.ReadUInt16LittleEndian(_rest[sizeof(int)..]);
        long end = SizesBytes + headerBytes + (long)BinaryPrimitives.ReadUInt32LittleEndian(_rest);
        if (end > _rest.Length)
        {
            return false;
        }

        record = _rest[SizesBytes..(int)end];
        _rest = _rest[(int)end..];
        return true;
    }
}
