using System.Collections.Concurrent;
using System.Diagnostics.CodeAnalysis;

namespace Replication.Storage.Engine.Values;

/// <summary>Values that were read back from the value log and stay in memory for the next reader; the oldest go first.
/// Callable from any thread.</summary>
/// <param name="bytesMax">The most bytes of durable values in memory, the owner's included.</param>
/// <param name="share">The engine's share of a host-wide budget; null if there is none.</param>
internal sealed class ReadBackValues(long bytesMax, CacheBudget.Share? share = null)
{
    // The head of a value's array, and its entries in the table and the queue.
    private const int EntryBytes = 112;

    // A table blocks its writers while it grows, so there are many small ones.
    private const int Tables = 61;

    // A call never waits for long.
    private const int StepsMax = 1024;

    // By address: an open log never uses one twice.
    private readonly ConcurrentDictionary<long, byte[]>?[] _values = new ConcurrentDictionary<long, byte[]>?[Tables];
    private readonly ConcurrentQueue<long> _addresses = new();
    private long _bytes;
    private long _ownersBytes;

    /// <summary>Gets the memory of the values here, including those that were overwritten since.</summary>
    public long Bytes => Volatile.Read(ref _bytes);

    /// <summary>Gets the current limit for all cached values of the engine.</summary>
    public long BytesMax => Math.Min(bytesMax, share?.BytesMax ?? bytesMax);

    /// <summary>Finds the value of the record at an address.</summary>
    public bool TryGet(long address, [NotNullWhen(true)] out byte[]? value)
    {
        value = null;
        return Volatile.Read(ref TableOf(address))?.TryGetValue(address, out value) == true;
    }

    /// <summary>Keeps a value in memory.</summary>
    /// <param name="address">The address of its record.</param>
    /// <param name="value">The value, in an array that never changes.</param>
    public void Keep(long address, byte[] value)
    {
        ref ConcurrentDictionary<long, byte[]>? table = ref TableOf(address);
        if (Volatile.Read(ref table) is null)
        {
            Interlocked.CompareExchange(ref table, new(concurrencyLevel: 1, capacity: 1), null);
        }

        if (table!.TryAdd(address, value))
        {
            Interlocked.Add(ref _bytes, EntryBytes + value.Length);
            _addresses.Enqueue(address);

            // One large value may have to displace thousands of small ones.
            EvictOldest(StepsMax + (value.Length / EntryBytes));
        }
    }

    /// <summary>Makes room for values that were written.</summary>
    /// <param name="ownersBytes">How many bytes of durable ones the owner has in memory.</param>
    public void MakeRoomFor(long ownersBytes)
    {
        Volatile.Write(ref _ownersBytes, ownersBytes);
        EvictOldest(StepsMax);
    }

    private ref ConcurrentDictionary<long, byte[]>? TableOf(long address) => ref _values[address % Tables];

    private void EvictOldest(int stepsMax)
    {
        long limit = BytesMax;
        for (int steps = 0; steps < stepsMax && Bytes + Volatile.Read(ref _ownersBytes) > limit
            && _addresses.TryDequeue(out long address); steps++)
        {
            TableOf(address)!.TryRemove(address, out byte[]? value);
            Interlocked.Add(ref _bytes, -(EntryBytes + value!.Length));
        }

        share?.Report(Bytes + Volatile.Read(ref _ownersBytes));
    }
}
