using System.Buffers;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using System.Text;

namespace Replication.Patterns.Transfer;

/// <summary>A checked record of an import, as it waits in a <see cref="Spool"/>.</summary>
/// <param name="Line">Where it starts in the input.</param>
/// <param name="Expiry">When the key expires.</param>
/// <param name="Label">The key, or the encoded headers of a log record.</param>
/// <param name="Value">The value.</param>
internal readonly record struct StagedRecord(
    long Line, Expiry Expiry, ReadOnlyMemory<byte> Label, ReadOnlyMemory<byte> Value)
{
    private static int HeadBytes => Unsafe.SizeOf<Head>();

    public static void Write(
        ArrayBufferWriter<byte> block, long line, Expiry expiry, ReadOnlySpan<byte> label, ReadOnlySpan<byte> value)
    {
        int size = HeadBytes + label.Length + value.Length;
        Span<byte> target = block.GetSpan(size);
        MemoryMarshal.Write(target, new Head(line, expiry, label.Length, value.Length));
        label.CopyTo(target[HeadBytes..]);
        value.CopyTo(target[(HeadBytes + label.Length)..]);
        block.Advance(size);
    }

    /// <summary>Replaces the contents of a list by the records of a block.</summary>
    public static void Read(ReadOnlyMemory<byte> block, List<StagedRecord> records)
    {
        records.Clear();
        while (!block.IsEmpty)
        {
            Head head = MemoryMarshal.Read<Head>(block.Span);
            int valueAt = HeadBytes + head.LabelBytes;
            records.Add(new(head.Line, head.Expiry, block[HeadBytes..valueAt], block.Slice(valueAt, head.ValueBytes)));
            block = block[(valueAt + head.ValueBytes)..];
        }
    }

    /// <summary>Encodes headers so that their order makes no difference.</summary>
    public static byte[] EncodeHeaders(Dictionary<string, string> headers)
    {
        using MemoryStream bytes = new();
        using BinaryWriter writer = new(bytes, Encoding.UTF8);
        foreach ((string name, string value) in headers.OrderBy(header => header.Key, StringComparer.Ordinal))
        {
            writer.Write(name);
            writer.Write(value);
        }

        return bytes.ToArray();
    }

    public Dictionary<string, string>? DecodeHeaders()
    {
        if (Label.IsEmpty)
        {
            return null;
        }

        Dictionary<string, string> headers = [];
        using BinaryReader reader = new(new MemoryStream(Label.ToArray()), Encoding.UTF8);
        while (reader.BaseStream.Position < Label.Length)
        {
            headers.Add(reader.ReadString(), reader.ReadString());
        }

        return headers;
    }

    private readonly record struct Head(long Line, Expiry Expiry, int LabelBytes, int ValueBytes);
}
