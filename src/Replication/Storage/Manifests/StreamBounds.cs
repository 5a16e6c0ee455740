using System.Buffers.Binary;

namespace Replication.Storage.Manifests;

/// <summary>The consecutive positions that a stream holds. A record appears among the rows of its key space, under
/// the byte 1 and its big-endian position.</summary>
internal readonly record struct StreamBounds(long First, long Next)
{
    public const int KeyBytes = 1 + sizeof(long);

    private const byte Prefix = 1;

    public long Count => Next - First;

    public static byte[] KeyOf(long position) => WriteKey(stackalloc byte[KeyBytes], position).ToArray();

    public static Span<byte> WriteKey(Span<byte> key, long position)
    {
        key[0] = Prefix;
        BinaryPrimitives.WriteInt64BigEndian(key[1..], position);
        return key;
    }

    /// <summary>Gets the position that a key stands for; negative if it has another shape.</summary>
    public static long PositionOf(ReadOnlySpan<byte> key) =>
        key.Length == KeyBytes && key[0] == Prefix ? BinaryPrimitives.ReadInt64BigEndian(key[1..]) : -1;

    public bool Contains(ReadOnlySpan<byte> key) => Count > 0 && (ulong)(PositionOf(key) - First) < (ulong)Count;

    /// <summary>Tells whether a record may be appended at a position. An empty stream may start anywhere.</summary>
    public bool Accepts(long position) => position is >= 0 and < long.MaxValue && (Count == 0 || position == Next);

    public StreamBounds Through(long position) => new(Count == 0 ? position : First, position + 1);
}
