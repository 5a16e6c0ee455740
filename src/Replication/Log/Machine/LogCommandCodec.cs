using MessagePack;
using Replication.Codecs;
using Replication.StateMachines;

namespace Replication.Log.Machine;

/// <summary>What a command of a log does. Numbers are part of the format.</summary>
internal enum LogCommandKind : byte
{
    /// <summary>Adds the record that follows, raw.</summary>
    Append = 1,

    /// <summary>Gives up the records before the position that follows.</summary>
    Trim = 2,

    /// <summary>A <see cref="LogBatch"/>. The kinds of format 4 lie above those of a store.</summary>
    Batch = 96,

    /// <summary>Replaces the retention policy. The first kind of <see cref="LogControl"/>.</summary>
    SetRetention = 97,

    /// <summary>Trims what the retention policy no longer keeps.</summary>
    Retain = 98,

    /// <summary>Records how far a standby has copied.</summary>
    Hold = 99,

    /// <summary>Claims a consumer, and creates it if needed.</summary>
    Claim = 100,

    /// <summary>Stores a consumer's cursor, and renews its claim.</summary>
    Commit = 101,

    /// <summary>Stores a consumer's cursor, and ends its claim.</summary>
    Release = 102,

    /// <summary>Moves a consumer, and ends its claim.</summary>
    Reset = 103,

    /// <summary>Deletes a consumer. The last kind of <see cref="LogControl"/>.</summary>
    Delete = 104,
}

/// <summary>How a command of a log ended. Numbers are part of the format.</summary>
internal enum LogStatus : byte
{
    /// <summary>Done; the record's position follows, or the first position kept.</summary>
    Done = 0,

    /// <summary>The command could not be read; nothing was changed.</summary>
    Malformed = 1,

    /// <summary>The cluster is not the primary; nothing was changed.</summary>
    NotPrimary = 2,

    /// <summary>A batch's condition failed, or the consumer is missing or not the caller's.</summary>
    ConditionFailed = 3,

    /// <summary>The log or a linked cluster lacks format 4.</summary>
    UpgradePending = 4,

    /// <summary>The log has no room for another consumer.</summary>
    TooManyConsumers = 5,

    /// <summary>The start was trimmed; the first position follows.</summary>
    Trimmed = 6,

    /// <summary>The start lies beyond the next free position, which follows.</summary>
    BeyondEnd = 7,

    /// <summary>The cursor is not in the log's history; the last position follows.</summary>
    UnknownCursor = 8,
}

/// <summary>The commands of format 1: format version and kind, then the record itself, or the position as
/// MessagePack.</summary>
internal static class LogCommandCodec
{
    /// <summary>The first byte of a command.</summary>
    public const byte Version = 1;

    private const int HeadBytes = 2;

    public static byte[] AppendPayload(in CommandEnvelope envelope, ReadOnlySpan<byte> record, ExactBufferWriter buffer)
    {
        buffer.Begin(checked(envelope.SizeBytes() + HeadBytes + record.Length));
        var writer = new StrictWriter(buffer);
        envelope.Write(ref writer);
        writer.Write(Version);
        writer.Write((byte)LogCommandKind.Append);
        writer.WriteRaw(record);
        writer.Flush();
        return buffer.Take();
    }

    /// <summary>Makes the payload of a large record in pooled memory; see <see cref="AppendBuffer.ToPayload"/>.
    /// </summary>
    public static ReadOnlyMemory<byte> PooledAppendPayload(in CommandEnvelope envelope, ReadOnlySpan<byte> record)
    {
        using AppendBuffer buffer = new(record.Length, isPooled: true);
        record.CopyTo(buffer.Extend(record.Length));
        return buffer.ToPayload(envelope, [Version, (byte)LogCommandKind.Append]);
    }

    public static byte[] TrimPayload(in CommandEnvelope envelope, long before, ExactBufferWriter buffer)
    {
        buffer.Begin(envelope.SizeBytes() + HeadBytes + MessagePackSize.OfInteger(before));
        var writer = new StrictWriter(buffer);
        envelope.Write(ref writer);
        writer.Write(Version);
        writer.Write((byte)LogCommandKind.Trim);
        writer.Write(before);
        writer.Flush();
        return buffer.Take();
    }

    /// <summary>Reads a command.</summary>
    /// <param name="command">The command.</param>
    /// <param name="kind">What it does.</param>
    /// <param name="record">The record of an append: part of the command.</param>
    /// <param name="before">The position of a trim.</param>
    /// <returns>False if it is malformed.</returns>
    /// <exception cref="NewerFormatException">A newer release wrote it.</exception>
    public static bool TryRead(
        ReadOnlySpan<byte> command, out LogCommandKind kind, out ReadOnlySpan<byte> record, out long before)
    {
        kind = default;
        record = default;
        before = 0;
        if (command.IsEmpty || command[0] is 0 or > MessagePackCode.MaxFixInt)
        {
            return false;
        }

        if (command[0] != Version)
        {
            throw new NewerFormatException(
                $"An entry holds a log command of format {command[0]} that this node cannot apply. Upgrade "
                + "this node; formats above 1 also need the built-in engine.");
        }

        if (command.Length <= HeadBytes)
        {
            return false;
        }

        kind = (LogCommandKind)command[1];
        record = command[HeadBytes..];
        return kind switch
        {
            LogCommandKind.Append => record.Length <= LogArguments.RecordBytesMax,
            LogCommandKind.Trim => TryReadPosition(record, out before) && before >= 1,
            _ => false,
        };
    }

    private static bool TryReadPosition(ReadOnlySpan<byte> bytes, out long position)
    {
        position = 0;
        try
        {
            var reader = new StrictReader(bytes.ToArray());
            position = reader.ReadInt64();
            return reader.End;
        }
        catch (MessagePackSerializationException)
        {
            return false;
        }
    }
}
