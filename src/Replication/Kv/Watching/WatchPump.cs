namespace Replication.Kv.Watching;

/// <summary>Runs a pass of the dispatcher on the thread pool, one step at a time. Thread-safe.</summary>
/// <param name="step">Returns whether to run again without a signal. It must not throw.</param>
internal sealed class WatchPump(Func<bool> step) : IThreadPoolWorkItem
{
    private int _signals;

    /// <summary>Makes sure that a step begins after this call. Never blocks.</summary>
    public void Signal()
    {
        if (Interlocked.Increment(ref _signals) == 1)
        {
            ThreadPool.UnsafeQueueUserWorkItem(this, preferLocal: false);
        }
    }

    public void Execute()
    {
        Interlocked.Exchange(ref _signals, 1);
        if (step() || Interlocked.Decrement(ref _signals) > 0)
        {
            ThreadPool.UnsafeQueueUserWorkItem(this, preferLocal: false);
        }
    }
}
