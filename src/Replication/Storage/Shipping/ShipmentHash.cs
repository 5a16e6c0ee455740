using System.Buffers;
using System.IO.Hashing;
using Replication.Storage.Tables;

namespace Replication.Storage.Shipping;

/// <summary>The hashes that protect a shipment. The digest covers the manifest, which has the hash of each file.
/// </summary>
internal static class ShipmentHash
{
    private const int BufferBytes = 256 << 10;

    public static long DigestOf(ReadOnlySpan<byte> manifest) => (long)XxHash3.HashToUInt64(manifest);

    /// <summary>Tells whether a file has the bytes that it was written with.</summary>
    /// <param name="info">What the manifest says of it.</param>
    /// <param name="read">Fills a buffer from an offset.</param>
    public static bool Matches(TableInfo info, Action<int, Span<byte>> read)
    {
        XxHash3 hash = new();
        byte[] buffer = ArrayPool<byte>.Shared.Rent(BufferBytes);
        for (int at = 0; at < info.Length;)
        {
            Span<byte> part = buffer.AsSpan(0, Math.Min(BufferBytes, info.Length - at));
            read(at, part);
            hash.Append(part);
            at += part.Length;
        }

        ArrayPool<byte>.Shared.Return(buffer);
        return hash.GetCurrentHashAsUInt64() == info.Hash;
    }
}
