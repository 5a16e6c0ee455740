namespace Replication.Groups.Resources;

/// <summary>What one request or response holds of <see cref="RequestMemory"/>. It starts empty, and can be used again
/// after disposal. For one thread at a time.</summary>
internal sealed class MemoryReservation(RequestMemory memory, MemoryUse use = MemoryUse.Response) : IDisposable
{
    private MemoryLane? _lane;

    public RequestMemory Budget => memory;

    public MemoryUse Use => use;

    /// <summary>Gets the most that it can have, when it is alone in its lane.</summary>
    public long MaxBytes { get; init; } = memory.LimitBytes;

    public long Bytes { get; private set; }

    /// <summary>Changes the total without waiting. Shrinking always succeeds, and a failure changes nothing.</summary>
    public bool TryResize(long bytes)
    {
        MemoryLane? lane = memory.LaneOf(use, bytes);
        if (bytes <= Bytes || lane is null)
        {
            Force(bytes);
            return true;
        }

        if (bytes > MaxBytes || !lane.TryGrow(lane == _lane ? Bytes : 0, bytes))
        {
            return false;
        }

        if (lane != _lane)
        {
            _lane?.Add(-Bytes);
        }

        (_lane, Bytes) = (lane, bytes);
        return true;
    }

    /// <summary>Changes the total. Before it waits it releases all that it holds, so drop that data first.</summary>
    /// <exception cref="RequestMemoryException">The queue is full, or the size can never fit.</exception>
    public ValueTask ResizeAsync(long bytes, CancellationToken cancellationToken) =>
        TryResize(bytes) ? default : WaitAsync(bytes, cancellationToken);

    /// <summary>Sets the total whatever the limit, for memory that exists and cannot be dropped.</summary>
    public void Force(long bytes)
    {
        // A reservation that shrinks stays in its lane, because the lane for small ones may be full.
        MemoryLane? lane = bytes > RequestMemory.FreeBytes && bytes <= Bytes ? _lane : memory.LaneOf(use, bytes);
        if (lane == _lane)
        {
            lane?.Add(bytes - Bytes);
        }
        else
        {
            lane?.Add(bytes);
            _lane?.Add(-Bytes);
        }

        (_lane, Bytes) = (lane, bytes);
    }

    /// <summary>Makes the exception for a size that <see cref="TryResize"/> did not grant.</summary>
    public RequestMemoryException Refuse(long bytes)
    {
        RequestMemoryException busy = memory.LaneOf(use, bytes)!.Refuse(bytes);
        return bytes <= MaxBytes ? busy : new(
            $"The call needs at least {bytes} bytes of memory, and the node has {MaxBytes} for one call. Send or "
                + "read fewer items in one call, or raise the node's memory limit.",
            canRetry: false);
    }

    public void Dispose() => Force(0);

    private async ValueTask WaitAsync(long bytes, CancellationToken cancellationToken)
    {
        Force(0);
        if (bytes > MaxBytes)
        {
            throw Refuse(bytes);
        }

        MemoryLane lane = memory.LaneOf(use, bytes)!;
        await lane.TakeAsync(bytes, cancellationToken).ConfigureAwait(false);
        (_lane, Bytes) = (lane, bytes);
    }
}
