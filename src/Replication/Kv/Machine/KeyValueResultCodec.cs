using System.Buffers;
using MessagePack;
using Replication.Codecs;

namespace Replication.Kv.Machine;

/// <summary>
/// The MessagePack form of a command's result: status, then an array with one value per operation (get: nil or
/// [version, value];
/// delete: whether it was there; others: nil), or, if nothing was done, the position that stopped it.
/// </summary>
internal static class KeyValueResultCodec
{
    private static readonly IReadOnlyList<KeyValueOperationResult> OneEmpty =
        Array.AsReadOnly<KeyValueOperationResult>([default]);

    public static void WriteNothing(IBufferWriter<byte> destination)
    {
        // Runs for every put, so it avoids setting up a writer for one byte.
        destination.GetSpan(1)[0] = MessagePackCode.Nil;
        destination.Advance(1);
    }

    public static void WriteDeleted(IBufferWriter<byte> destination, bool found)
    {
        var writer = new StrictWriter(destination);
        writer.Write(found);
        writer.Flush();
    }

    public static void WriteGot(IBufferWriter<byte> destination, bool found, ReadOnlySpan<byte> value, LogIndex version)
    {
        var writer = new StrictWriter(destination);
        if (found)
        {
            writer.WriteArrayHeader(2);
            writer.Write(version.Value);
            writer.Write(value);
        }
        else
        {
            writer.WriteNil();
        }

        writer.Flush();
    }

    public static void WriteDone(IBufferWriter<byte> destination, int operations, ReadOnlySpan<byte> answers)
    {
        var writer = new StrictWriter(destination);
        writer.Write((byte)KeyValueStatus.Done);
        writer.WriteArrayHeader(operations);

        // WriteRaw would grow the destination in several steps for a large result.
        answers.CopyTo(writer.GetSpan(answers.Length));
        writer.Advance(answers.Length);
        writer.Flush();
    }

    public static void WriteFailed(IBufferWriter<byte> destination, KeyValueStatus status, int position)
    {
        var writer = new StrictWriter(destination);
        writer.Write((byte)status);
        writer.Write(position);
        writer.Flush();
    }

    /// <summary>Reads a result.</summary>
    /// <param name="result">The result; values are parts of it.</param>
    /// <param name="position">If nothing was done, the operation that stopped it; otherwise -1.</param>
    /// <param name="operations">One result per operation if everything was done; otherwise empty.</param>
    /// <exception cref="MessagePackSerializationException">It is not a result.</exception>
    public static KeyValueStatus Read(
        ReadOnlyMemory<byte> result, out int position, out IReadOnlyList<KeyValueOperationResult> operations) =>
        Read(result, out position, out operations, out _);

    /// <summary>Reads a result, and tells whether the trailer of a store with revisions follows it.</summary>
    public static KeyValueStatus Read(
        ReadOnlyMemory<byte> result, out int position, out IReadOnlyList<KeyValueOperationResult> operations,
        out bool hasTrailer)
    {
        operations = [];
        position = -1;
        if (result.Span is [(byte)KeyValueStatus.Done, MessagePackCode.MinFixArray + 1, MessagePackCode.Nil, ..])
        {
            // The result of a single put is the most common one. It needs no reader and no allocation.
            operations = OneEmpty;
            hasTrailer = result.Length > 3;
            return KeyValueStatus.Done;
        }

        var reader = new StrictReader(result);
        var status = (KeyValueStatus)reader.ReadByte();
        if (status > KeyValueStatus.Malformed)
        {
            throw new MessagePackSerializationException($"Status {(byte)status} is unknown.");
        }

        if (status != KeyValueStatus.Done)
        {
            position = reader.ReadInt32();
            hasTrailer = !reader.End;
            return status;
        }

        int count = reader.ReadArrayHeader();
        var read = new KeyValueOperationResult[count];
        for (int i = 0; i < count; i++)
        {
            read[i] = ReadOne(ref reader);
        }

        operations = read;
        hasTrailer = !reader.End;
        return status;
    }

    private static KeyValueOperationResult ReadOne(ref StrictReader reader)
    {
        switch (reader.NextMessagePackType)
        {
            case MessagePackType.Nil:
                reader.ReadNil();
                return default;
            case MessagePackType.Boolean:
                return new KeyValueOperationResult { Found = reader.ReadBoolean() };
            default:
                if (reader.ReadArrayHeader() != 2)
                {
                    throw new MessagePackSerializationException("A get result must have two fields.");
                }

                var version = new LogIndex(reader.ReadInt64());
                return new KeyValueOperationResult
                {
                    Found = true,
                    Version = version,
                    Value = reader.ReadBytesMemory(),
                };
        }
    }
}
