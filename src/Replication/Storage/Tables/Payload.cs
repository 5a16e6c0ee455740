using System.Buffers.Binary;
using Replication.Codecs;

namespace Replication.Storage.Tables;

/// <summary>What follows a row's key, in memtables and tables alike. A tombstone is one zero byte. Otherwise: the kind
/// (1), the value's length and the version (varints), the engine's other fields, and at the end the value or its
/// <see cref="ValueAddress"/>.</summary>
internal static class Payload
{
    public const byte WithValue = 1;
    public const byte WithAddress = 2;

    /// <summary>What a row counts beyond its key and value in estimates of garbage.</summary>
    public const int RowOverhead = 24;

    public static ReadOnlySpan<byte> Tombstone => [0];

    public static bool IsTombstone(ReadOnlySpan<byte> payload) => payload[0] == 0;

    public static bool HasAddress(ReadOnlySpan<byte> payload) => payload[0] == WithAddress;

    public static ReadOnlySpan<byte> WithoutValue(ReadOnlySpan<byte> payload) =>
        HasAddress(payload) ? payload : payload[..^ValueBytes(payload)];

    public static int ValueBytes(ReadOnlySpan<byte> payload)
    {
        ReadOnlySpan<byte> rest = payload[1..];
        return IsTombstone(payload) ? 0 : (int)Varint.Read(ref rest);
    }

    /// <summary>Gets the index of the entry that wrote a live row.</summary>
    public static long VersionOf(ReadOnlySpan<byte> payload)
    {
        ReadOnlySpan<byte> rest = payload[1..];
        _ = Varint.Read(ref rest);
        return Varint.Read(ref rest);
    }
}

/// <summary>Where a large value is: a file's number, and a block in that file.</summary>
internal readonly record struct ValueAddress(long File, BlockHandle Block)
{
    public const int Bytes = sizeof(long) + BlockHandle.Bytes;

    public static ValueAddress AtEndOf(ReadOnlySpan<byte> payload) => new(
        BinaryPrimitives.ReadInt64LittleEndian(payload[^Bytes..]), BlockHandle.Read(payload[^BlockHandle.Bytes..]));

    public void Write(Span<byte> destination)
    {
        BinaryPrimitives.WriteInt64LittleEndian(destination, File);
        Block.Write(destination[sizeof(long)..]);
    }
}
