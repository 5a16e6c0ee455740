namespace Replication.Groups.Resources;

/// <summary>Bounds the number of open calls by their fixed cost. Thread-safe, without a lock.</summary>
/// <remarks>It has no queue, because a waiting call costs as much as a running one.</remarks>
internal sealed class CallAllowance(long limitBytes)
{
    private long _usedBytes;
    private long _refusals;

    public long LimitBytes => limitBytes;

    public long UsedBytes => Volatile.Read(ref _usedBytes);

    public long Refusals => Volatile.Read(ref _refusals);

    /// <summary>Gets whether so much is used that the priority of a call may matter.</summary>
    public bool IsHalfFull => UsedBytes > limitBytes / 2;

    public long LimitOf(CallPriority priority) => limitBytes / 8 * (int)priority;

    public bool TryAdd(long bytes, CallPriority priority)
    {
        if (Interlocked.Add(ref _usedBytes, bytes) <= LimitOf(priority))
        {
            return true;
        }

        Remove(bytes);
        Interlocked.Increment(ref _refusals);
        return false;
    }

    /// <summary>Counts memory that cannot be refused.</summary>
    public void Add(long bytes) => Interlocked.Add(ref _usedBytes, bytes);

    public void Remove(long bytes) => Interlocked.Add(ref _usedBytes, -bytes);
}
