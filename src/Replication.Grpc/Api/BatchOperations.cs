using Google.Protobuf;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Wire;
using Replication.Kv;
using Replication.Raft.Primitives;

namespace Replication.Grpc.Api;

/// <summary>The field <c>operations</c> of a <see cref="BatchRequest"/> on the wire, without the five objects that
/// generated code makes for each operation.</summary>
/// <remarks>The numbers of the kinds are equal in the store and on the wire.</remarks>
internal static class BatchOperations
{
    /// <summary>What each operation begins with.</summary>
    public const byte Tag = (BatchRequest.OperationsFieldNumber << 3) | Delimited;

    private const byte Delimited = (byte)WireFormat.WireType.LengthDelimited;
    private const byte KindTag = Operation.KindFieldNumber << 3;
    private const byte KeyTag = (Operation.KeyFieldNumber << 3) | Delimited;
    private const byte ValueTag = (Operation.ValueFieldNumber << 3) | Delimited;
    private const byte VersionTag = Operation.VersionFieldNumber << 3;

    /// <summary>Computes how many bytes <see cref="Write"/> writes.</summary>
    public static int SizeOf(ReadOnlySpan<KeyValueOperation> operations)
    {
        int size = 0;
        foreach (ref readonly KeyValueOperation operation in operations)
        {
            size = checked(size + SizeOfField(SizeOfContent(operation)));
        }

        return size;
    }

    /// <summary>Computes the bytes of a length-delimited field with a tag of one byte.</summary>
    public static int SizeOfField(int content) => checked(1 + CodedOutputStream.ComputeLengthSize(content) + content);

    /// <summary>Writes operations as fields of a request.</summary>
    public static void Write(ReadOnlySpan<KeyValueOperation> operations, Span<byte> rest)
    {
        foreach (ref readonly KeyValueOperation operation in operations)
        {
            WriteVarint(ref rest, Tag, SizeOfContent(operation));
            WriteVarint(ref rest, KindTag, (long)operation.Kind);
            WriteBytes(ref rest, KeyTag, operation.Key.Span);
            WriteBytes(ref rest, ValueTag, operation.Value.Span);
            if (operation.Version != LogIndex.Zero)
            {
                WriteVarint(ref rest, VersionTag, operation.Version.Value);
            }
        }
    }

    /// <summary>Writes a tag and a number, and moves behind them.</summary>
    public static void WriteVarint(ref Span<byte> rest, byte tag, long number)
    {
        int at = 0;
        rest[at++] = tag;
        ulong bits = (ulong)number;
        for (; bits >= 0x80; bits >>= 7)
        {
            rest[at++] = (byte)(bits | 0x80);
        }

        rest[at++] = (byte)bits;
        rest = rest[at..];
    }

    /// <summary>Reads an operation into a batch; key and value stay parts of the bytes.</summary>
    /// <param name="bytes">The content of its field.</param>
    /// <param name="batch">Where to.</param>
    /// <param name="kind">Its kind.</param>
    /// <returns>False, with nothing added, for a kind that this version doesn't know.</returns>
    public static bool TryRead(ReadOnlyMemory<byte> bytes, KeyValueBatch batch, out int kind)
    {
        ReadOnlyMemory<byte> key = default;
        ReadOnlyMemory<byte> value = default;
        long version = 0;
        kind = 0;
        for (ProtobufFields fields = new(bytes); fields.MoveNext();)
        {
            switch (fields.Tag)
            {
                case KindTag:
                    kind = (int)fields.Varint;
                    break;
                case KeyTag:
                    key = fields.Content;
                    break;
                case ValueTag:
                    value = fields.Content;
                    break;
                case VersionTag:
                    version = (long)fields.Varint;
                    break;
            }
        }

        return (Operation.Types.Kind)kind switch
        {
            Operation.Types.Kind.Get => batch.Get(key),
            Operation.Types.Kind.Put => batch.Put(key, value),
            Operation.Types.Kind.Delete => batch.Delete(key),
            Operation.Types.Kind.Append => batch.Append(key, value),
            Operation.Types.Kind.RequireValue => batch.RequireValue(key, value),
            Operation.Types.Kind.RequireAbsent => batch.RequireValue(key, null),
            Operation.Types.Kind.RequireVersion => batch.RequireVersion(key, new LogIndex(version)),
            _ => null,
        } is not null;
    }

    private static int SizeOfContent(in KeyValueOperation operation) => checked(
        1 + CodedOutputStream.ComputeEnumSize((int)operation.Kind)
        + SizeOfField(operation.Key.Length) + SizeOfField(operation.Value.Length)
        + (operation.Version == LogIndex.Zero ? 0 : 1 + CodedOutputStream.ComputeInt64Size(operation.Version.Value)));

    private static void WriteBytes(ref Span<byte> rest, byte tag, ReadOnlySpan<byte> bytes)
    {
        WriteVarint(ref rest, tag, bytes.Length);
        bytes.CopyTo(rest);
        rest = rest[bytes.Length..];
    }
}
