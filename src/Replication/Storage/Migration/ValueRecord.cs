using System.Buffers.Binary;
using Replication.Primitives;
using Replication.Storage.Engine;

namespace Replication.Storage.Migration;

/// <summary>The form of a version in the value log: kind (1 byte), length of the key (4), index (8), timestamp (8),
/// the key, the value. Format 2 adds bits to the kind: revisions (32) before the key, and the key space.
/// </summary>
/// <remarks>Little-endian. The record log frames and checks it. The format version stands in the checkpoint.</remarks>
/// <param name="IsTombstone">Whether the key was deleted.</param>
/// <param name="KeyBytes">Length of the key.</param>
/// <param name="Index">Index of the entry that wrote it.</param>
/// <param name="Timestamp">Log time of that entry.</param>
internal readonly record struct ValueRecord(bool IsTombstone, int KeyBytes, LogIndex Index, HybridTimestamp Timestamp)
{
    /// <summary>Bytes before the key.</summary>
    public const int HeaderBytes = 21;

    /// <summary>The longest key.</summary>
    public const int KeyBytesMax = 1 << 20;

    private const byte Put = 1;
    private const byte Tombstone = 2;
    private const byte HasRevisions = 4;
    private const int SpaceShift = 3;

    public KeySpace Space { get; init; }

    public KeyRevisions Revisions { get; init; }

    /// <summary>Gets the offset of the key.</summary>
    public int KeyAt => HeaderBytes + (Revisions.IsEmpty ? 0 : KeyRevisions.Bytes);

    /// <summary>Reads the part before the key.</summary>
    /// <returns>Whether it makes sense.</returns>
    public static bool TryRead(ReadOnlySpan<byte> payload, out ValueRecord record)
    {
        record = default;
        if (payload.Length < HeaderBytes || (payload[0] & (Put | Tombstone)) is not (Put or Tombstone)
            || (KeySpace)(payload[0] >> SpaceShift) > KeySpace.Staging
            || ((payload[0] & HasRevisions) != 0 && payload.Length < HeaderBytes + KeyRevisions.Bytes))
        {
            return false;
        }

        record = new ValueRecord(
            (payload[0] & Tombstone) != 0,
            BinaryPrimitives.ReadInt32LittleEndian(payload[1..]),
            new LogIndex(BinaryPrimitives.ReadInt64LittleEndian(payload[5..])),
            new HybridTimestamp(BinaryPrimitives.ReadInt64LittleEndian(payload[13..])));
        record = record with
        {
            Space = (KeySpace)(payload[0] >> SpaceShift),
            Revisions = (payload[0] & HasRevisions) != 0 ? KeyRevisions.Read(payload[HeaderBytes..]) : default,
        };
        long keyEnd = record.KeyAt + (long)record.KeyBytes;
        return record.KeyBytes is > 0 and <= KeyBytesMax
            && (record.IsTombstone ? payload.Length == keyEnd : payload.Length >= keyEnd);
    }
}
