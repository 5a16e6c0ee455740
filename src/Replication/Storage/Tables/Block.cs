using System.Buffers.Binary;

namespace Replication.Storage.Tables;

/// <summary>Sorted entries: each is a key length (3 bytes), a key and a payload. After them come the offset of each,
/// the offset of their end, and their count (4 bytes each).</summary>
internal readonly ref struct Block
{
    public const int KeyAt = 3;

    private readonly ReadOnlySpan<byte> _bytes;
    private readonly ReadOnlySpan<byte> _offsets;

    public Block(ReadOnlySpan<byte> bytes)
    {
        _bytes = bytes;
        Count = BinaryPrimitives.ReadInt32LittleEndian(bytes[^sizeof(int)..]);
        _offsets = bytes[^((Count + 2) * sizeof(int))..];
    }

    public int Count { get; }

    public ReadOnlySpan<byte> this[int index] => _bytes[OffsetOf(index)..OffsetOf(index + 1)];

    // A payload has at least one byte, so four can be read.
    public static int KeyBytesOf(ReadOnlySpan<byte> entry) => BinaryPrimitives.ReadInt32LittleEndian(entry) & 0xFFFFFF;

    public static ReadOnlySpan<byte> KeyOf(ReadOnlySpan<byte> entry) => entry.Slice(KeyAt, KeyBytesOf(entry));

    public static void WriteEntry(Span<byte> entry, ReadOnlySpan<byte> key, ReadOnlySpan<byte> payload)
    {
        BinaryPrimitives.WriteInt32LittleEndian(entry, key.Length);
        key.CopyTo(entry[KeyAt..]);
        payload.CopyTo(entry[(KeyAt + key.Length)..]);
    }

    public static byte[] NewEntry(ReadOnlySpan<byte> key, ReadOnlySpan<byte> payload)
    {
        byte[] entry = GC.AllocateUninitializedArray<byte>(KeyAt + key.Length + payload.Length);
        WriteEntry(entry, key, payload);
        return entry;
    }

    public int OffsetOf(int index) => BinaryPrimitives.ReadInt32LittleEndian(_offsets[(index * sizeof(int))..]);

    /// <summary>Gets the block to which an entry of an index block points.</summary>
    public BlockHandle ChildAt(int index) => BlockHandle.Read(this[index][^BlockHandle.Bytes..]);

    /// <summary>Finds the first entry at or after a key; <see cref="Count"/> if there is none.</summary>
    public int LowerBound(ReadOnlySpan<byte> key, out bool isEqual)
    {
        (int low, int high) = (0, Count);
        while (low < high)
        {
            int middle = (low + high) >>> 1;
            int order = KeyOf(_bytes[OffsetOf(middle)..]).SequenceCompareTo(key);
            if (order == 0)
            {
                isEqual = true;
                return middle;
            }

            (low, high) = order < 0 ? (middle + 1, high) : (low, middle);
        }

        isEqual = false;
        return low;
    }

    /// <summary>Finds the entry of an index block whose child would hold a key.</summary>
    public int Floor(ReadOnlySpan<byte> key) => Math.Max(0, LowerBound(key, out bool isEqual) - (isEqual ? 0 : 1));
}

/// <summary>Where a block is in its file. The length includes the trailer.</summary>
internal readonly record struct BlockHandle(int Offset, int Length)
{
    public const int Bytes = 2 * sizeof(int);

    public static BlockHandle Read(ReadOnlySpan<byte> source) => new(
        BinaryPrimitives.ReadInt32LittleEndian(source), BinaryPrimitives.ReadInt32LittleEndian(source[sizeof(int)..]));

    public void Write(Span<byte> destination)
    {
        BinaryPrimitives.WriteInt32LittleEndian(destination, Offset);
        BinaryPrimitives.WriteInt32LittleEndian(destination[sizeof(int)..], Length);
    }
}
