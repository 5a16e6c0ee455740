using System.Buffers.Binary;

namespace Replication.Codecs;

/// <summary>Reads and writes runs of 64-bit fields.</summary>
internal static class LittleEndian
{
    public static long At(ReadOnlySpan<byte> fields, int index) =>
        BinaryPrimitives.ReadInt64LittleEndian(fields[(index * sizeof(long))..]);

    /// <summary>Writes fields and advances the span past them.</summary>
    public static void Write(ref Span<byte> rest, params ReadOnlySpan<long> fields)
    {
        foreach (long field in fields)
        {
            BinaryPrimitives.WriteInt64LittleEndian(rest, field);
            rest = rest[sizeof(long)..];
        }
    }
}
