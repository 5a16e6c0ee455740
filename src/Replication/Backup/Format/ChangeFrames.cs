using System.Buffers.Binary;
using Replication.Geo.State;
using Replication.Indexing;
using Replication.Kv.History;

namespace Replication.Backup.Format;

/// <summary>The data of an incremental backup: frames of whole revisions, each after its length (4 bytes,
/// little-endian), and then a length of zero.</summary>
internal static class ChangeFrames
{
    private const int MaxFrameBytes = 4 * StoreLimits.MaxEntryBytes;

    /// <summary>Gets what precedes the frames of a store. It is no valid length. An increment without a mark is
    /// from before store format 4, and has no lease frames.</summary>
    public static ReadOnlySpan<byte> Format2Mark => [2, 0, 0, 0xFF];

    /// <summary>Gets what takes the place of <see cref="Format2Mark"/> for a store in etcd mode.</summary>
    public static ReadOnlySpan<byte> EtcdMark => [2, 1, 0, 0xFF];

    /// <summary>Gets what follows either mark if the voters agreed on the time of the store's state. That time comes
    /// next, in Unix milliseconds (8 bytes, little-endian).</summary>
    private static ReadOnlySpan<byte> TimeMark => [2, 3, 0, 0xFF];

    /// <summary>Gets what follows those if the store has indexes. A frame of them comes next.</summary>
    public static ReadOnlySpan<byte> IndexesMark => [2, 2, 0, 0xFF];

    /// <summary>Writes a frame. An empty one ends the data.</summary>
    public static void Write(Stream destination, List<ShippedChange> changes) =>
        WriteBytes(destination, ShippedChange.Encode(changes));

    public static void WriteBytes(Stream destination, ReadOnlyMemory<byte> frame)
    {
        Span<byte> length = stackalloc byte[sizeof(int)];
        BinaryPrimitives.WriteInt32LittleEndian(length, frame.Length);
        destination.Write(length);
        destination.Write(frame.Span);
    }

    public static void WriteTime(Stream destination, long? time)
    {
        if (time is { } known)
        {
            Span<byte> bytes = stackalloc byte[sizeof(long)];
            BinaryPrimitives.WriteInt64LittleEndian(bytes, known);
            destination.Write(TimeMark);
            destination.Write(bytes);
        }
    }

    /// <summary>Reverses <see cref="WriteTime"/>.</summary>
    public static long? ReadTime(BlockingStream.Reader source)
    {
        if (!source.TrySkip(TimeMark))
        {
            return null;
        }

        Span<byte> bytes = stackalloc byte[sizeof(long)];
        source.ReadExactly(bytes);
        return BinaryPrimitives.ReadInt64LittleEndian(bytes);
    }

    /// <exception cref="InvalidDataException">The frame is malformed.</exception>
    public static List<ShippedChange> Read(Stream source) =>
        ShippedChange.Decode(ReadBytes(source, MaxFrameBytes)) ?? throw new InvalidDataException();

    /// <summary>Reads the indexes at the end of the backup, if it has any.</summary>
    /// <exception cref="InvalidDataException">The frame is malformed.</exception>
    public static StoreIndex[] ReadIndexes(BlockingStream.Reader source) => !source.TrySkip(IndexesMark)
        ? []
        : ShippedIndexes.Decode(ReadBytes(source, ShippedIndexes.MaxBytes)) ?? throw new InvalidDataException();

    private static byte[] ReadBytes(Stream source, int maxBytes)
    {
        Span<byte> head = stackalloc byte[sizeof(int)];
        source.ReadExactly(head);
        uint length = BinaryPrimitives.ReadUInt32LittleEndian(head);
        byte[] frame = length <= maxBytes ? new byte[length] : throw new InvalidDataException();
        source.ReadExactly(frame);
        return frame;
    }
}
