using System.Buffers.Binary;
using Replication.Codecs;
using Replication.Primitives;
using Replication.Storage.Tables;

namespace Replication.Storage.Engine;

/// <summary>A live key with its numbers. Its bytes never change. Read its value through the engine or the snapshot
/// that found it.</summary>
internal readonly struct Row
{
    public const int MaxFieldBytes = 1 + sizeof(long) + (6 * Varint.MaxBytes);

    /// <summary>Decodes a <see cref="Payload"/> that is no tombstone.</summary>
    public Row(KeySpace space, ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> payload, bool isBorrowed)
    {
        ReadOnlySpan<byte> rest = payload.Span;
        (Space, Key, IsBorrowed, HasAddress) = (space, key, isBorrowed, Payload.HasAddress(rest));
        rest = rest[1..];
        ValueBytes = (int)Varint.Read(ref rest);
        Index = new LogIndex(Varint.Read(ref rest));
        Timestamp = new HybridTimestamp(BinaryPrimitives.ReadInt64LittleEndian(rest));
        rest = rest[sizeof(long)..];
        Revisions = new(Varint.Read(ref rest), Varint.Read(ref rest), Varint.Read(ref rest), Varint.Read(ref rest));
        Stored = payload[^rest.Length..];
    }

    public ReadOnlyMemory<byte> Key { get; }

    /// <summary>Gets the value, or its <see cref="ValueAddress"/> if <see cref="HasAddress"/>.</summary>
    public ReadOnlyMemory<byte> Stored { get; init; }

    /// <summary>Gets the index of the entry that wrote it.</summary>
    public LogIndex Index { get; }

    public HybridTimestamp Timestamp { get; }

    public KeyRevisions Revisions { get; }

    public int ValueBytes { get; }

    public KeySpace Space { get; }

    public bool HasAddress { get; }

    /// <summary>Gets whether its bytes are part of a large array, which a caller should not keep alive. The value of a
    /// log's record is then valid only as long as the state that found it.</summary>
    public bool IsBorrowed { get; }

    /// <summary>Decodes a copied <see cref="Block"/> entry.</summary>
    public static Lookup Read(KeySpace space, byte[] entry, out Row row)
    {
        int payloadAt = Block.KeyAt + Block.KeyBytesOf(entry);
        bool isLive = !Payload.IsTombstone(entry.AsSpan(payloadAt));
        row = isLive ? new(space, entry.AsMemory(Block.KeyAt..payloadAt), entry.AsMemory(payloadAt), false) : default;
        return isLive ? Lookup.Found : Lookup.Absent;
    }

    /// <summary>Encodes the part of a payload before the value.</summary>
    public static Span<byte> WriteFields(
        Span<byte> buffer, int valueBytes, LogIndex index, HybridTimestamp timestamp, scoped in KeyRevisions revisions)
    {
        buffer[0] = Payload.WithValue;
        Span<byte> rest = buffer[1..];
        Varint.Write(ref rest, valueBytes);
        Varint.Write(ref rest, index.Value);
        BinaryPrimitives.WriteInt64LittleEndian(rest, timestamp.Value);
        rest = rest[sizeof(long)..];
        Varint.Write(ref rest, revisions.Create);
        Varint.Write(ref rest, revisions.Mod);
        Varint.Write(ref rest, revisions.Changes);
        Varint.Write(ref rest, revisions.Lease);
        return buffer[..^rest.Length];
    }
}
