using System.Runtime.CompilerServices;
using Replication.Errors;

namespace Replication.Storage.Memtables;

/// <summary>Append-only memory in a few large arrays, so that rows cost the garbage collector nothing. One thread
/// allocates; any thread may read what it has been told of. No address is 0.</summary>
internal sealed class Arena
{
    // An address is a chunk's number and an offset in units of 8 bytes.
    private const int UnitBits = 3;
    private const int OffsetBits = 17;
    private const int ChunkBytes = 1 << (OffsetBits + UnitBits);
    private const int MaxChunks = 1 << (32 - OffsetBits);

    private volatile byte[][] _chunks = [[], []];
    private int _count = 1;
    private int _filling;
    private int _used;

    public long Bytes { get; private set; }

    public Span<byte> this[uint address] => _chunks[address >> OffsetBits].AsSpan(OffsetOf(address));

    public ref uint Word(uint address, int index) =>
        ref Unsafe.As<byte, uint>(ref _chunks[address >> OffsetBits][OffsetOf(address) + (index * sizeof(uint))]);

    public ReadOnlyMemory<byte> Memory(uint address, int skip, int length) =>
        new(_chunks[address >> OffsetBits], OffsetOf(address) + skip, length);

    /// <summary>Allocates bytes that are not cleared.</summary>
    public uint Allocate(int length)
    {
        length = (length + 7) & ~7;
        Bytes += length;
        if (length > ChunkBytes / 4)
        {
            return (uint)AddChunk(length) << OffsetBits;
        }

        if (_used + length > _chunks[_filling].Length)
        {
            // Chunks start small, because a node may have thousands of nearly idle groups.
            // They grow slowly, because no budget counts their unused part.
            (_filling, _used) = (AddChunk((int)Math.Clamp(Bytes / 4, Math.Max(length, 128), ChunkBytes)), 0);
        }

        uint address = ((uint)_filling << OffsetBits) | (uint)(_used >> UnitBits);
        _used += length;
        return address;
    }

    private static int OffsetOf(uint address) => (int)(address & ((1 << OffsetBits) - 1)) << UnitBits;

    private int AddChunk(int length)
    {
        Invariant.Check(_count < MaxChunks, "a checkpoint is made before a memtable reaches 8 GiB");
        if (_count == _chunks.Length)
        {
            _chunks = [.. _chunks, .. new byte[_count][]];
        }

        _chunks[_count] = GC.AllocateUninitializedArray<byte>(length);
        return _count++;
    }
}
