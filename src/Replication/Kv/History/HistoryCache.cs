using System.Collections.Concurrent;
using System.Runtime.InteropServices;

namespace Replication.Kv.History;

/// <summary>What the readers of one store share. Thread-safe. The stream has the same bytes on every replica, so
/// entries stay valid when a snapshot is installed.</summary>
internal sealed class HistoryCache(long maxIndexBytes, ChunkCache? sharedChunks = null)
{
    private const int LargeSlots = 61;
    private const int SweepBytes = 1 << 20;

    private readonly ChunkCache _chunks = sharedChunks ?? new(ChunkCache.SlotsPerStore);
    private readonly long _id = sharedChunks?.Register() ?? 0;
    private readonly LargeRevision?[] _large = new LargeRevision?[LargeSlots];
    private readonly ConcurrentDictionary<long, ChangeIndex> _indexes = new();
    private long _indexBytes;
    private long _sweptOffset;

    public HistoryIndexer? Indexer { get; init; }

    public HistoryCacheBudget? Budget { get; init; }

    public long IndexBytes => Volatile.Read(ref _indexBytes);

    public ReadOnlyMemory<byte>? FindChunk(long number) => _chunks.Find(_id, number);

    public ReadOnlyMemory<byte> AddChunk(long number, ReadOnlyMemory<byte> bytes)
    {
        _chunks.Add(_id, number, bytes);
        return bytes;
    }

    /// <summary>Finds a revision that another reader still holds, so that watchers do not each need a copy.</summary>
    public ReadOnlyMemory<byte>? FindLarge(long offset) =>
        _large[offset % _large.Length] is { } large && large.Offset == offset && large.Bytes.TryGetTarget(out var bytes)
            ? bytes
            : default(ReadOnlyMemory<byte>?);

    /// <summary>Remembers a revision that fills its array.</summary>
    public ReadOnlyMemory<byte> AddLarge(long offset, ReadOnlyMemory<byte> bytes)
    {
        if (MemoryMarshal.TryGetArray(bytes, out ArraySegment<byte> whole))
        {
            _large[offset % _large.Length] = new LargeRevision(offset, new(whole.Array!));
        }

        return bytes;
    }

    public ChangeIndex? FindIndex(long offset) => _indexes.GetValueOrDefault(offset);

    // Readers walk the indexes in order, so evicting one to admit another would only turn every lookup into a miss.
    public ChangeIndex AddIndex(long offset, ChangeIndex index)
    {
        if (Volatile.Read(ref _indexBytes) + index.MemoryBytes <= maxIndexBytes && _indexes.TryAdd(offset, index))
        {
            Interlocked.Add(ref _indexBytes, index.MemoryBytes);
            Budget?.Grew(this);
        }

        return index;
    }

    public void DropIndexesBefore(long offset)
    {
        if (offset - Volatile.Read(ref _sweptOffset) < SweepBytes)
        {
            return;
        }

        Volatile.Write(ref _sweptOffset, offset);
        DropIndexes(offset);
    }

    public void DropIndexes(long before = long.MaxValue)
    {
        foreach (long start in _indexes.Keys)
        {
            if (start < before && _indexes.TryRemove(start, out ChangeIndex? index))
            {
                Interlocked.Add(ref _indexBytes, -index.MemoryBytes);
            }
        }
    }

    private sealed record LargeRevision(long Offset, WeakReference<byte[]> Bytes);
}
