using System.Buffers;
using MessagePack;
using Replication.Codecs;

namespace Replication.Indexing;

/// <summary>What links and incremental backups carry of a store's indexes. The receiver makes its own entries.
/// </summary>
/// <remarks>In MessagePack, for each index: its definition and the revisions at which it was added and first ready.
/// </remarks>
internal static class ShippedIndexes
{
    public const int MaxBytes = 128 << 10;

    private const int MaxBytesOfVersion = 64 << 10;

    /// <summary>Encodes the indexes that a copy at a revision has; null if it has none.</summary>
    public static byte[]? Encode(StoreIndex[] indexes, long revision)
    {
        if (indexes is [])
        {
            return null;
        }

        ArrayBufferWriter<byte> buffer = new();
        StrictWriter writer = new(buffer);
        foreach (StoreIndex index in At(indexes, revision))
        {
            writer.Write(index.Definition.Encoded);
            writer.Write(index.CreatedAt);
            writer.Write(index.ReadyAt);
        }

        writer.Flush();
        return buffer.WrittenCount == 0 ? null : buffer.WrittenSpan.ToArray();
    }

    /// <summary>Reads them, without slots; null if they are malformed.</summary>
    public static StoreIndex[]? Decode(ReadOnlyMemory<byte> bytes)
    {
        List<StoreIndex> indexes = [];
        try
        {
            for (StrictReader reader = new(bytes); !reader.End;)
            {
                if (IndexDefinition.TryDecode(reader.ReadBytesMemory()) is not { } definition
                    || !HasRoom(indexes, definition))
                {
                    return null;
                }

                indexes.Add(new(definition, Slot: 0, reader.ReadInt64()) { ReadyAt = reader.ReadInt64() });
            }

            return [.. indexes];
        }
        catch (MessagePackSerializationException)
        {
            return null;
        }
    }

    /// <summary>Tells whether a store can have another index. Each version has its own limits, so that a full store
    /// can still replace those of version 1. Only version 2 can reach the limit of bytes.</summary>
    public static bool HasRoom(IEnumerable<StoreIndex> indexes, IndexDefinition added)
    {
        StoreIndex[] alike = [.. indexes.Where(index => index.IsLive && index.Definition.Version == added.Version)];
        return alike.Length < IndexDefinition.MaxPerStore
            && alike.Sum(index => index.Definition.Encoded.Length) + added.Encoded.Length <= MaxBytesOfVersion;
    }

    /// <summary>Tells whether encoded indexes include one that needs the gate of 0.6.</summary>
    public static bool HasVersion2(byte[]? bytes) =>
        bytes is not null && Decode(bytes)?.Any(index => index.Definition.Version == 2) == true;

    /// <summary>Leaves out the indexes that were added after a revision, and what became ready after it.</summary>
    public static IEnumerable<StoreIndex> At(IEnumerable<StoreIndex> indexes, long revision) => indexes
        .Where(index => index.IsLive && index.CreatedAt <= revision)
        .Select(index => index.ReadyAt > revision ? index with { ReadyAt = 0 } : index);
}
