namespace Replication.Groups.Resources;

/// <summary>Memory that a node's groups take for a short time, and wait for in order of arrival. Thread-safe.</summary>
/// <remarks>A request is granted while the total is below the limit, so one of any size gets its turn.</remarks>
internal sealed class MemoryQueue(long maxBytes = long.MaxValue)
{
    private readonly Lock _lock = new();
    private readonly Queue<(MemoryClaim Claim, long Bytes)> _waiting = new();

    public long MaxBytes { get; set; } = maxBytes;

    public long Bytes { get; private set; }

    /// <summary>Gets a further reason to grant nothing. Call <see cref="Resume"/> when it may have ended.</summary>
    public Func<bool>? IsPaused { get; init; }

    private bool HasRoom => Bytes < MaxBytes && IsPaused?.Invoke() != true;

    /// <summary>Takes bytes at once, or else queues a claim for them and returns false.</summary>
    public bool TakeOrWait(MemoryClaim claim, long bytes)
    {
        lock (_lock)
        {
            if (_waiting.Count == 0 && HasRoom)
            {
                Bytes += bytes;
                return true;
            }

            _waiting.Enqueue((claim, bytes));
            return false;
        }
    }

    /// <summary>Counts memory that is already in use, or releases it if the number is negative.</summary>
    public void Add(long bytes)
    {
        lock (_lock)
        {
            Bytes += bytes;
            while (HasRoom && _waiting.TryDequeue(out (MemoryClaim Claim, long Bytes) next))
            {
                Bytes += next.Bytes;
                next.Claim.Grant(next.Bytes);
            }
        }
    }

    public void Resume() => Add(0);
}
