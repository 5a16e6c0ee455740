using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;

namespace Replication.Storage.Caching;

/// <summary>One part of the block cache: a ring of slabs with second-chance eviction. Blocks are copied into slabs
/// that are reused, so the garbage collector has nothing to move or free.</summary>
internal sealed class CacheShard(int slabBytes, long maxSlabs, long maxWriteBytes)
{
    // Charged for each block's bookkeeping.
    private const int EntryBytes = 64;

    private readonly Lock _lock = new();
    private readonly Dictionary<long, Place> _places = [];
    private readonly Queue<Slab> _ring = new();
    private Slab? _filling;
    private long _writeBytes;

    public long AllocatedBytes => (long)_ring.Count * slabBytes;

    public long Hits { get; private set; }

    public long Misses { get; private set; }

    public long Evictions { get; private set; }

    public BlockLease Find(long key)
    {
        _lock.Enter();
        ref Place place = ref CollectionsMarshal.GetValueRefOrNullRef(_places, key);
        if (Unsafe.IsNullRef(ref place))
        {
            Misses++;
            _lock.Exit();
            return default;
        }

        Hits++;
        (place.WasUsed, place.AwaitsWrite) = (!place.AwaitsWrite, false);
        return new BlockLease(place.Bytes.AsSpan(place.Offset, place.Length), _lock, null);
    }

    public void Add(long key, CachedFile file, ReadOnlySpan<byte> block, bool isForWrite)
    {
        int needed = block.Length + EntryBytes;
        if (needed > slabBytes)
        {
            return;
        }

        lock (_lock)
        {
            if (_places.ContainsKey(key))
            {
                return;
            }

            while (_filling is null || _filling.Used + needed > slabBytes)
            {
                _filling = NextSlab();
                _ring.Enqueue(_filling);
            }

            _places.Add(key, _filling.Append(block) with { AwaitsWrite = isForWrite });
            _filling.Blocks.Add((key, file, isForWrite));
            CountWriteBytes(_filling, isForWrite ? needed : 0);
        }
    }

    private Slab NextSlab()
    {
        bool isFull = _ring.Count >= maxSlabs;
        bool evictsWrites = !isFull && _writeBytes > maxWriteBytes;
        while (evictsWrites && _ring.Peek().WriteBytes == 0)
        {
            _ring.Enqueue(_ring.Dequeue());
        }

        if (_ring.TryDequeue(out Slab? oldest))
        {
            // Reusing the space of deleted files keeps the cache of a small store small.
            if (isFull || evictsWrites || 2 * oldest.Blocks.Count(block => block.File.IsClosed) > oldest.Blocks.Count)
            {
                Sweep(oldest, evictsUnused: isFull, evictsWrites);
                return oldest;
            }

            _ring.Enqueue(oldest);
        }

        return new Slab(GC.AllocateUninitializedArray<byte>(slabBytes, pinned: slabBytes > ushort.MaxValue));
    }

    private void Sweep(Slab slab, bool evictsUnused, bool evictsWrites)
    {
        int kept = 0;
        slab.Used = 0;
        for (int i = 0; i < slab.Blocks.Count; i++)
        {
            (long key, CachedFile file, bool isForWrite) = slab.Blocks[i];
            ref Place place = ref CollectionsMarshal.GetValueRefOrNullRef(_places, key);
            if (file.IsClosed || (!place.WasUsed && (evictsUnused || (evictsWrites && isForWrite))))
            {
                CountWriteBytes(slab, isForWrite ? -(place.Length + EntryBytes) : 0);
                _places.Remove(key);
                Evictions += file.IsClosed ? 0 : 1;
                continue;
            }

            place = slab.Append(place.Bytes.AsSpan(place.Offset, place.Length));
            slab.Blocks[kept++] = slab.Blocks[i];
        }

        CollectionsMarshal.SetCount(slab.Blocks, kept);
    }

    private void CountWriteBytes(Slab slab, int change)
    {
        slab.WriteBytes += change;
        _writeBytes += change;
    }

    // The write for which a block was prefetched earns it no second chance. Otherwise every old block would have one,
    // and a sweep would pass them all and evict the blocks that the next writes need.
    private record struct Place(byte[] Bytes, int Offset, int Length, bool WasUsed, bool AwaitsWrite = false);

    private sealed class Slab(byte[] bytes)
    {
        public List<(long Key, CachedFile File, bool IsForWrite)> Blocks { get; } = [];

        public int Used { get; set; }

        public int WriteBytes { get; set; }

        public Place Append(ReadOnlySpan<byte> block)
        {
            Place place = new(bytes, Used, block.Length, WasUsed: false);
            block.CopyTo(bytes.AsSpan(Used));
            Used += block.Length + EntryBytes;
            return place;
        }
    }
}
