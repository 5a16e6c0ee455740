namespace Replication.Storage.Caching;

/// <summary>The blocks that are being read, so that threads which need the same one share a read. Thread-safe.
/// </summary>
internal sealed class BlockLoads
{
    private readonly Lock _lock = new();
    private readonly Dictionary<(long File, int Offset), Lock> _running = [];

    /// <summary>Claims a block, or waits until the thread that has claimed it is done.</summary>
    /// <returns>Whether this thread has the claim, and must call <see cref="End"/>.</returns>
    public bool BeginOrWait(CachedFile file, int offset)
    {
        Lock? load;
        lock (_lock)
        {
            if (!_running.TryGetValue((file.Id, offset), out load))
            {
                load = new();
                load.Enter();
                _running.Add((file.Id, offset), load);
                return true;
            }
        }

        load.Enter();
        load.Exit();
        return false;
    }

    public void End(CachedFile file, int offset)
    {
        Lock? load;
        lock (_lock)
        {
            _running.Remove((file.Id, offset), out load);
        }

        load!.Exit();
    }
}
