namespace Replication.Kv.Duties;

/// <summary>The memory that a node's large responses to etcd clients share. Thread-safe.</summary>
/// <remarks>A read learns its size while it holds memory, so waiting could deadlock. It is refused instead.</remarks>
internal sealed class ResponseBudget(long memoryLimitBytes)
{
    /// <summary>A response up to this size is not counted, so that large lists cannot block small reads.</summary>
    public const int SmallBytes = 2 << 20;

    private const int StepBytes = 256 << 10;

    private long _usedBytes;

    public long LimitBytes { get; } = Math.Max(memoryLimitBytes / 4, 16 << 20);

    public long UsedBytes => Volatile.Read(ref _usedBytes);

    /// <summary>The share of one response, to be disposed when that has been sent. For one thread at a time.</summary>
    public sealed class Share(ResponseBudget budget) : IDisposable
    {
        private long _bytes;

        /// <summary>Grows to a total size, or gives up everything, so that one of several rivals finishes.</summary>
        public bool TryGrow(long bytes) => bytes <= Math.Max(_bytes, SmallBytes) || TryResize(bytes + StepBytes);

        public void Dispose() => TryResize(0);

        private bool TryResize(long bytes)
        {
            while (true)
            {
                // A lone response is bound by its own limit, whose error does not suggest a retry.
                long used = budget.UsedBytes;
                long others = used - _bytes;
                bool fits = others == 0 || others + bytes <= budget.LimitBytes;
                long granted = fits ? bytes : 0;
                if (Interlocked.CompareExchange(ref budget._usedBytes, others + granted, used) == used)
                {
                    _bytes = granted;
                    return fits;
                }
            }
        }
    }
}
