using Replication.Groups.Resources;

namespace Replication.Kv.Watching;

/// <summary>The matches that one watch has not delivered, with their reserved memory. Not thread-safe.</summary>
internal sealed class WatchQueue(RequestMemory memory) : Queue<WatchMatch>
{
    /// <summary>The fixed cost of a watch covers this many, so a watch advances even if memory is full.</summary>
    public const int MinLimit = 4;

    /// <summary>Gets how many matches it may hold.</summary>
    public int Limit { get; private set; } = MinLimit;

    /// <summary>Doubles the limit if the node has the memory.</summary>
    public bool TryGrow()
    {
        long bytes = (long)Limit * WatchMatch.MemoryBytes;
        bool grows = memory.Calls.UsedBytes + bytes <= memory.Calls.LimitOf(CallPriority.Stream)
            && memory.WatchQueues.TryAdd(bytes, CallPriority.Essential);
        if (grows)
        {
            memory.Calls.Add(bytes);
            Limit *= 2;
        }

        return grows;
    }

    /// <summary>Releases the reserved memory, and drops the newest matches if they need it.</summary>
    public void Shrink()
    {
        if (Limit == MinLimit)
        {
            return;
        }

        WatchMatch[] kept = Count == 0 ? [] : [.. this.Take(MinLimit)];
        Clear();
        TrimExcess(MinLimit);
        Array.ForEach(kept, Enqueue);
        long bytes = (long)(Limit - MinLimit) * WatchMatch.MemoryBytes;
        memory.WatchQueues.Remove(bytes);
        memory.Calls.Remove(bytes);
        Limit = MinLimit;
    }
}
