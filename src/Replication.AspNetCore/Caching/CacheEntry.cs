using System.Buffers.Binary;

namespace Replication.Caching;

/// <summary>A stored value of the cache: version, 1 if sliding, the absolute expiration in UTC ticks (little-endian),
/// and the application's bytes.</summary>
internal readonly record struct CacheEntry(ReadOnlyMemory<byte> Value, long Deadline, bool IsSliding = false)
{
    public const long Never = long.MaxValue;

    private const byte Version = 1;
    private const int DeadlineOffset = 2;
    private const int HeaderBytes = DeadlineOffset + sizeof(long);

    /// <summary>Decodes a value; null if it is not an entry.</summary>
    public static CacheEntry? Decode(ReadOnlyMemory<byte> stored) =>
        stored.Span is [Version, var isSliding, ..] and { Length: >= HeaderBytes }
            ? new(
                stored[HeaderBytes..], BinaryPrimitives.ReadInt64LittleEndian(stored.Span[DeadlineOffset..]),
                isSliding == 1)
            : null;

    public byte[] Encode()
    {
        byte[] stored = new byte[HeaderBytes + Value.Length];
        (stored[0], stored[1]) = (Version, (byte)(IsSliding ? 1 : 0));
        BinaryPrimitives.WriteInt64LittleEndian(stored.AsSpan(DeadlineOffset), Deadline);
        Value.CopyTo(stored.AsMemory(HeaderBytes));
        return stored;
    }
}
