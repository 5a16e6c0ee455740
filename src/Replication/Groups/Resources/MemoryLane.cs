namespace Replication.Groups.Resources;

/// <summary>A part of <see cref="RequestMemory"/> that is granted in order of arrival. Thread-safe.</summary>
/// <remarks>A reservation larger than the lane is granted when it is alone.</remarks>
internal sealed class MemoryLane(long limitBytes, int maxWaiters)
{
    private readonly Lock _lock = new();
    private readonly LinkedList<(long Bytes, TaskCompletionSource Granted)> _waiters = new();
    private long _usedBytes;
    private long _refusals;

    public long LimitBytes => limitBytes;

    public long UsedBytes => Volatile.Read(ref _usedBytes);

    public int Waiting => _waiters.Count;

    public long Refusals => Volatile.Read(ref _refusals);

    /// <summary>Replaces what a caller holds by a larger total, unless that does not fit or others wait.</summary>
    public bool TryGrow(long held, long total)
    {
        lock (_lock)
        {
            bool fits = _waiters.Count == 0 && Fits(_usedBytes - held, total);
            _usedBytes += fits ? total - held : 0;
            return fits;
        }
    }

    /// <summary>Adds bytes whatever the limit, or releases them if the number is negative.</summary>
    public void Add(long bytes)
    {
        lock (_lock)
        {
            _usedBytes += bytes;
            Grant();
        }
    }

    public async Task TakeAsync(long bytes, CancellationToken cancellationToken)
    {
        cancellationToken.ThrowIfCancellationRequested();
        TaskCompletionSource granted = new(TaskCreationOptions.RunContinuationsAsynchronously);
        LinkedListNode<(long, TaskCompletionSource)> waiter = new((bytes, granted));
        lock (_lock)
        {
            if (_waiters.Count >= maxWaiters)
            {
                throw Refuse(bytes);
            }

            _waiters.AddLast(waiter);
            Grant();
        }

        using CancellationTokenRegistration registration = cancellationToken.Register(() =>
        {
            lock (_lock)
            {
                if (granted.TrySetCanceled(cancellationToken))
                {
                    _waiters.Remove(waiter);
                    Grant();
                }
            }
        });
        await granted.Task.ConfigureAwait(false);
    }

    /// <summary>Counts a refusal, and makes its exception.</summary>
    public RequestMemoryException Refuse(long bytes)
    {
        Interlocked.Increment(ref _refusals);
        return new(
            $"The node has no memory free for a call that needs {bytes} bytes. Retry with backoff, send fewer large "
                + "calls at once, or raise the node's memory limit.",
            canRetry: true);
    }

    private bool Fits(long others, long bytes) => others == 0 || others + bytes <= limitBytes;

    private void Grant()
    {
        while (_waiters.First is { } first && Fits(_usedBytes, first.Value.Bytes))
        {
            _waiters.RemoveFirst();
            _usedBytes += first.Value.Bytes;
            first.Value.Granted.SetResult();
        }
    }
}
