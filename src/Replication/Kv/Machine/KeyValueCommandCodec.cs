using System.Buffers;
using MessagePack;
using Replication.Codecs;
using Replication.StateMachines;

namespace Replication.Kv.Machine;

/// <summary>The MessagePack form of a command: format version, array of operations, each an array of kind, key and what
/// the kind needs.</summary>
internal static class KeyValueCommandCodec
{
    /// <summary>Gets how many bytes <see cref="Write"/> takes.</summary>
    public static int SizeBytes(ReadOnlySpan<KeyValueOperation> operations, int valueBytesMax)
    {
        int size = checked(1 + MessagePackSize.OfArrayHeader(operations.Length));
        foreach (KeyValueOperation operation in operations)
        {
            size = checked(size + 2 + MessagePackSize.OfBytes(operation.Key.Length) + operation.Kind switch
            {
                KeyValueOperationKind.Put or KeyValueOperationKind.RequireValue =>
                    MessagePackSize.OfBytes(operation.Value.Length),
                KeyValueOperationKind.Append =>
                    MessagePackSize.OfBytes(operation.Value.Length) + MessagePackSize.OfInteger(valueBytesMax),
                KeyValueOperationKind.RequireVersion => MessagePackSize.OfInteger(operation.Version.Value),
                _ => 0,
            });
        }

        return size;
    }

    /// <summary>Writes a command.</summary>
    /// <param name="writer">Where to.</param>
    /// <param name="operations">At least one.</param>
    /// <param name="valueBytesMax">The limit that an append must keep; it travels in the command, so that replicas need
    /// not agree on it.</param>
    public static void Write(
        ref StrictWriter writer, ReadOnlySpan<KeyValueOperation> operations, int valueBytesMax)
    {
        writer.Write(KeyValueFormat.Version);
        writer.WriteArrayHeader(operations.Length);
        foreach (KeyValueOperation operation in operations)
        {
            writer.WriteArrayHeader(FieldsOf(operation.Kind));
            writer.Write((byte)operation.Kind);
            writer.Write(operation.Key.Span);
            switch (operation.Kind)
            {
                case KeyValueOperationKind.Put or KeyValueOperationKind.RequireValue:
                    writer.Write(operation.Value.Span);
                    break;
                case KeyValueOperationKind.Append:
                    writer.Write(operation.Value.Span);
                    writer.Write(valueBytesMax);
                    break;
                case KeyValueOperationKind.RequireVersion:
                    writer.Write(operation.Version.Value);
                    break;
                default:
                    break;
            }
        }
    }

    /// <summary>Makes an entry's payload: envelope and command in one array of their exact size.</summary>
    public static byte[] ToPayload(
        in CommandEnvelope envelope, ReadOnlySpan<KeyValueOperation> operations, int valueBytesMax,
            ExactBufferWriter buffer)
    {
        buffer.Begin(checked(envelope.SizeBytes() + SizeBytes(operations, valueBytesMax)));
        WritePayload(envelope, operations, valueBytesMax, buffer);
        return buffer.Take();
    }

    /// <summary>Writes an entry's payload: envelope and command.</summary>
    public static void WritePayload(
        in CommandEnvelope envelope, ReadOnlySpan<KeyValueOperation> operations, int valueBytesMax,
        IBufferWriter<byte> buffer)
    {
        var writer = new StrictWriter(buffer);
        envelope.Write(ref writer);
        Write(ref writer, operations, valueBytesMax);
        writer.Flush();
    }

    /// <summary>Reads how many operations a command has, and advances to the first.</summary>
    /// <exception cref="MessagePackSerializationException">Malformed.</exception>
    public static int ReadCount(ref ReadOnlyMemory<byte> command)
    {
        StrictReader reader = new(command);
        reader.ReadByte();
        int count = reader.ReadArrayHeader();
        command = command[(int)reader.Consumed..];
        return count;
    }

    /// <summary>Reads the next operation and advances past it. Every replica reads each put twice, so the usual form
    /// of a put bypasses the general reader.</summary>
    /// <exception cref="MessagePackSerializationException">Malformed.</exception>
    public static KeyValueOperation ReadOperation(ref ReadOnlyMemory<byte> rest, out int valueBytesMax)
    {
        const byte ThreeFields = MessagePackCode.MinFixArray + 3;
        const int KeyAt = 4;
        ReadOnlySpan<byte> bytes = rest.Span;
        if (bytes is [ThreeFields, (byte)KeyValueOperationKind.Put, MessagePackCode.Bin8, > 0 and byte keyBytes, ..]
            && KeyAt + keyBytes is int keyEnd && keyEnd < bytes.Length)
        {
            (int valueAt, int valueBytes) = bytes[keyEnd..] switch
            {
                [MessagePackCode.Bin8, byte length, ..] => (keyEnd + 2, length),
                [MessagePackCode.Bin16, byte high, byte low, ..] => (keyEnd + 3, (high << 8) | low),
                _ => (0, int.MaxValue),
            };
            if (valueBytes <= bytes.Length - valueAt)
            {
                ReadOnlyMemory<byte> put = rest;
                (rest, valueBytesMax) = (put[(valueAt + valueBytes)..], 0);
                return new(KeyValueOperationKind.Put, put[KeyAt..keyEnd]) { Value = put.Slice(valueAt, valueBytes) };
            }
        }

        return ReadAnyOperation(ref rest, out valueBytesMax);
    }

    /// <summary>Reads the next operation of a command.</summary>
    /// <param name="reader">Positioned at the operation. The key and value are slices of its input.</param>
    /// <param name="valueBytesMax">The limit that comes with an append.</param>
    /// <exception cref="MessagePackSerializationException">Malformed.</exception>
    public static KeyValueOperation ReadOperation(ref StrictReader reader, out int valueBytesMax)
    {
        int fields = reader.ReadArrayHeader();
        var kind = (KeyValueOperationKind)reader.ReadByte();
        Require(fields == FieldsOf(kind), "fields are those of the kind");
        ReadOnlyMemory<byte> key = reader.ReadBytesMemory();
        Require(key.Length is >= 1 and <= KeyValueFormat.KeyBytesMax, "a key is neither empty nor too large");
        valueBytesMax = 0;
        var operation = new KeyValueOperation(kind, key);
        switch (kind)
        {
            case KeyValueOperationKind.Put or KeyValueOperationKind.RequireValue:
                operation = operation with { Value = ReadValue(ref reader) };
                break;
            case KeyValueOperationKind.Append:
                operation = operation with { Value = ReadValue(ref reader) };
                valueBytesMax = reader.ReadInt32();
                Require(valueBytesMax is >= 1 and <= KeyValueFormat.ValueBytesMax,
                    "the limit of an append is within bounds");
                break;
            case KeyValueOperationKind.RequireVersion:
                operation = operation with { Version = new LogIndex(reader.ReadInt64()) };
                Require(operation.Version.Value >= 0, "a version is not negative");
                break;
            default:
                break;
        }

        return operation;
    }

    private static KeyValueOperation ReadAnyOperation(ref ReadOnlyMemory<byte> rest, out int valueBytesMax)
    {
        StrictReader reader = new(rest);
        KeyValueOperation operation = ReadOperation(ref reader, out valueBytesMax);
        rest = rest[(int)reader.Consumed..];
        return operation;
    }

    private static int FieldsOf(KeyValueOperationKind kind) => kind switch
    {
        KeyValueOperationKind.Get or KeyValueOperationKind.Delete or KeyValueOperationKind.RequireAbsent => 2,
        KeyValueOperationKind.Put or KeyValueOperationKind.RequireValue or KeyValueOperationKind.RequireVersion => 3,
        KeyValueOperationKind.Append => 4,
        _ => throw new MessagePackSerializationException($"Operation kind {(byte)kind} is unknown."),
    };

    private static ReadOnlyMemory<byte> ReadValue(ref StrictReader reader)
    {
        ReadOnlyMemory<byte> value = reader.ReadBytesMemory();
        Require(value.Length <= KeyValueFormat.ValueBytesMax, "a value is not too large");
        return value;
    }

    private static void Require(bool condition, string rule)
    {
        if (!condition)
        {
            throw new MessagePackSerializationException($"Invalid key-value command. Failed check: {rule}.");
        }
    }
}
