namespace Replication.Storage.Engine.Snapshots;

/// <summary>Counts the reads under way on a snapshot, so that it holds on to what they need though another thread
/// disposes it. Callable from any thread, in place.</summary>
internal struct SnapshotUses
{
    private const int Disposed = int.MinValue;

    private int _state;

    /// <summary>Begins a read.</summary>
    /// <returns>False if the snapshot is disposed.</returns>
    public bool TryBegin()
    {
        int seen = 0;
        while (seen >= 0)
        {
            int before = Interlocked.CompareExchange(ref _state, seen + 1, seen);
            if (before == seen)
            {
                return true;
            }

            seen = before;
        }

        return false;
    }

    /// <summary>Ends a read.</summary>
    /// <returns>Whether it was the last use of all.</returns>
    public bool End() => Interlocked.Decrement(ref _state) == Disposed;

    /// <summary>Lets no further read begin.</summary>
    /// <returns>Whether it was the last use of all: true for one call of this method or of <see cref="End"/>.</returns>
    public bool Close() => Interlocked.Or(ref _state, Disposed) == 0;
}
