using System.Runtime.InteropServices;
using Replication.Primitives;
using Replication.Raft.Primitives;

namespace Replication.Storage.Engine.Tree;

/// <summary>Makes versions, where it can of those that nobody sees any more.</summary>
/// <remarks>
/// A version lives until its key is written again: by then it is old, and to collect old objects is what costs a
/// garbage collector most. So they are used again, with the memory of their values, to which the new ones are copied.
/// So is the memory of values that are evicted. Large values are not: they cost little for each byte. For the engine's
/// owner.
/// </remarks>
/// <param name="bytesMax">The most bytes of memory that wait to be used again.</param>
internal sealed class VersionPool(long bytesMax)
{
    /// <summary>The one large value size that is pooled too: that of history chunks.</summary>
    public const int ChunkBytes = 16 << 10;

    // Their memory is as long as the next multiple, so that another value fits.
    private const int StepBytes = 32;
    private const int ValueBytesMax = 4096;

    // What a version takes beside its value.
    private const int VersionBytes = 160;

    // As much as a copy would take besides the value: the head of an array, and padding.
    private const int KeptBesideMin = 32;

    private const int VersionsAhead = 8;
    private const int ValuesAhead = 3;
    private const int ChunkSteps = (ValueBytesMax / StepBytes) + 1;
    private const int Lengths = ChunkSteps + 1;

    // By steps of memory; the last is used first.
    private readonly List<KeyVersion>?[] _free = new List<KeyVersion>?[Lengths];
    private readonly Stack<KeyVersion> _withoutMemory = new();

    // By steps; made with the first eviction, which most stores never have.
    private Stack<byte[]>?[] _evicted = [];
    private LogIndex _frozenAt;

    /// <summary>Gets or sets the most bytes of memory that wait to be used again.</summary>
    public long BytesMax { get; set; } = bytesMax;

    /// <summary>Gets the bytes of versions that wait to be used again, with their memory.</summary>
    public long Bytes { get; private set; }

    /// <summary>Gets the bytes of memory that evicted values have left for new ones.</summary>
    public long EvictedBytes { get; private set; }

    /// <summary>Gets the length of the pooled array for a value; null if the value is too large to pool.</summary>
    public static int? PooledLengthOf(int valueBytes) =>
        valueBytes is <= ValueBytesMax or ChunkBytes ? LengthOf(StepsOf(valueBytes)) : null;

    /// <summary>Makes a version.</summary>
    /// <param name="key">The key; shared with the tree.</param>
    /// <param name="mutation">What is written.</param>
    /// <param name="index">Index of the entry that writes it.</param>
    /// <param name="timestamp">Log time of that entry.</param>
    public KeyVersion Create(
        byte[] key, in KeyValueMutation mutation, LogIndex index, HybridTimestamp timestamp)
    {
        if (mutation.IsDelete || mutation.Value.Length is > ValueBytesMax and not ChunkBytes)
        {
            return new KeyVersion(key, LastingValueOf(mutation), index, timestamp);
        }

        int steps = StepsOf(mutation.Value.Length);
        KeyVersion version;
        if (_free[steps] is [.., { } last] free)
        {
            version = last;
            free.RemoveAt(free.Count - 1);
            Bytes -= BytesOf(steps);
            FetchNext(free);
        }
        else
        {
            version = Assemble(steps);
        }

        version.Write(key, mutation.Value.Span, index, timestamp);
        return version;
    }

    /// <summary>Has the processor fetch what the next versions will be made of.</summary>
    /// <param name="valueBytes">The lengths of their values; at most <see cref="Prefetch.TogetherMax"/>.</param>
    public void Fetch(ReadOnlySpan<int> valueBytes)
    {
        Span<byte> taken = stackalloc byte[Lengths];
        Prefetch.Together<KeyVersion> next = default;
        int count = 0;
        foreach (int bytes in valueBytes)
        {
            if (bytes <= ValueBytesMax && StepsOf(bytes) is var steps && _free[steps] is { } free
                && taken[steps] < free.Count)
            {
                next[count++] = free[^++taken[steps]];
            }
        }

        Prefetch.Objects(next[..count], KeyVersion.ObjectBytes);
    }

    /// <summary>Takes a version that no snapshot of a moment can see any more.</summary>
    /// <param name="version">The version.</param>
    /// <returns>Whether it will be used again; not if others hold on to it.</returns>
    public bool TryTake(KeyVersion version)
    {
        if (version.IsShared || version.Index <= _frozenAt)
        {
            return false;
        }

        if (Bytes > BytesMax)
        {
            // What waits mostly has lengths that are not written any more.
            Array.Clear(_free);
            _withoutMemory.Clear();
            Bytes = 0;
        }

        version.Vacate();
        if (!version.IsCached)
        {
            _withoutMemory.Push(version);
            Bytes += VersionBytes;
            return true;
        }

        int steps = StepsOf(version.ValueBytes);
        (_free[steps] ??= []).Add(version);
        Bytes += BytesOf(steps);
        return true;
    }

    /// <summary>Evicts a value, and keeps its memory for a new one.</summary>
    /// <param name="version">Durable, and not with the worker; readers may see it.</param>
    public void Evict(KeyVersion version)
    {
        if (version.Evict() is { } memory)
        {
            _evicted = _evicted.Length > 0 ? _evicted : new Stack<byte[]>?[Lengths];
            (_evicted[StepsOf(memory.Length)] ??= new()).Push(memory);
            EvictedBytes += memory.Length + KeptBesideMin;
        }
    }

    /// <summary>A checkpoint has landed, and about as much as it wrote may be evicted: what is left of those before
    /// goes, if it is much.</summary>
    public void DropLeftovers()
    {
        if (EvictedBytes > BytesMax)
        {
            _evicted = [];
            EvictedBytes = 0;
        }
    }

    /// <summary>Everything up to an entry may be seen from now on for as long as somebody likes.</summary>
    /// <param name="index">The last entry.</param>
    public void Freeze(LogIndex index) => _frozenAt = index;

    private KeyVersion Assemble(int steps)
    {
        Bytes -= _withoutMemory.TryPop(out KeyVersion? version) ? VersionBytes : 0;
        byte[]? memory = null;
        if (steps < _evicted.Length && _evicted[steps]?.TryPop(out memory) == true)
        {
            EvictedBytes -= memory.Length + KeptBesideMin;
        }

        version ??= new KeyVersion();
        version.Take(memory ?? new byte[LengthOf(steps)]);
        return version;
    }

    // A value is found by its version, and not every version that was fetched with many others has arrived.
    private static void FetchNext(List<KeyVersion> free)
    {
        if (free.Count >= VersionsAhead)
        {
            Prefetch.Object(free[^VersionsAhead], KeyVersion.ObjectBytes);
        }

        if (free.Count >= ValuesAhead)
        {
            free[^ValuesAhead].FetchValue();
        }
    }

    private static int StepsOf(int valueBytes) => Math.Min((valueBytes + StepBytes - 1) / StepBytes, ChunkSteps);

    private static int LengthOf(int steps) => steps == ChunkSteps ? ChunkBytes : steps * StepBytes;

    private static int BytesOf(int steps) => LengthOf(steps) + VersionBytes;

    private static ArraySegment<byte> LastingValueOf(in KeyValueMutation mutation)
    {
        if (mutation.IsDelete)
        {
            return default;
        }

        // What stands beside the value in its array stays in memory with it: that must not be much.
        return mutation.IsLasting && MemoryMarshal.TryGetArray(mutation.Value, out ArraySegment<byte> value)
            && value.Array!.Length - value.Count <= Math.Max(KeptBesideMin, value.Count / 4)
            ? value
            : mutation.Value.ToArray();
    }
}
