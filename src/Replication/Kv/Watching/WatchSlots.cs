using Replication.Groups.Resources;
using Replication.Kv.Shell;

namespace Replication.Kv.Watching;

/// <summary>Keeps a store's watches within its limit and the node's memory. Thread-safe.</summary>
internal sealed class WatchSlots(LocalReplica replica)
{
    /// <summary>About the heap of an idle <see cref="StoreWatch"/> and its owner's state.</summary>
    public const int WatchBytes = 1 << 10;

    /// <summary>A watch that drives itself also has an iterator and a timer.</summary>
    public const int IteratorBytes = 2 << 10;

    private int _count;

    public int Count => Volatile.Read(ref _count);

    /// <summary>Gets about how many watches the store could have, beside the node's other calls.</summary>
    public int Limit => (int)Math.Min(replica.Options.MaxWatchers, Count + (FreeBytes / IteratorBytes));

    private CallAllowance Memory => replica.Environment.Requests.Calls;

    private long FreeBytes => Math.Max(0, Memory.LimitOf(CallPriority.Stream) - Memory.UsedBytes);

    /// <summary>Counts a watch, and returns the bytes to release when it ends.</summary>
    /// <exception cref="KeyValueStoreException">A limit is reached.</exception>
    public int Take(KeyRange range, int fixedBytes)
    {
        int bytes = fixedBytes + (2 * (range.From.Length + range.To.Length));
        bool isAllowed = Interlocked.Increment(ref _count) <= replica.Options.MaxWatchers;
        if (isAllowed && Memory.TryAdd(bytes, CallPriority.Stream))
        {
            return bytes;
        }

        int count = Interlocked.Decrement(ref _count);
        throw isAllowed
            ? new KeyValueStoreException(
                StoreError.TooManyWatchers,
                $"Store '{replica.Name}' has {count} watches on this node, whose memory for open calls and watches is "
                + "full. Close some, use another node, or raise the node's memory limit.")
            : StoreErrors.Of(replica.Name, StoreError.TooManyWatchers, replica.Options.MaxWatchers);
    }

    public void Release(int bytes)
    {
        Memory.Remove(bytes);
        Interlocked.Decrement(ref _count);
    }
}
