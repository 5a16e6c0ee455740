namespace Replication.Grpc.Remote;

/// <summary>Decides how many unread bytes a node may send to one watch. Not thread-safe.</summary>
/// <remarks>The window starts small, so that many unread watches hold little. It grows while the watch is read quickly,
/// so that a distant node need not wait for credit.</remarks>
internal sealed class WatchWindow(int batchBytes, WatchWindow.Pool pool, TimeProvider time) : IDisposable
{
    private const int InitialBytes = 16 << 10;
    private const int MaxBatches = 8;

    // Longer than a round trip.
    private static readonly TimeSpan GrowthInterval = TimeSpan.FromSeconds(1);

    private long _grantedAt = time.GetTimestamp();
    private int _borrowed;
    private int _read;

    public int Bytes => Math.Min(batchBytes, InitialBytes) + _borrowed;

    /// <summary>Counts bytes that were read, and returns the credit to send now; usually 0.</summary>
    public int Consume(int bytes)
    {
        _read += bytes;
        if (_read < Bytes / 2)
        {
            return 0;
        }

        int growth = pool.Borrow(time.GetElapsedTime(_grantedAt) < GrowthInterval
            ? Math.Min(Bytes, (MaxBatches * batchBytes) - Bytes)
            : -Math.Min(Bytes / 2, _borrowed));
        int credit = _read + growth;
        (_borrowed, _read, _grantedAt) = (_borrowed + growth, 0, time.GetTimestamp());
        return credit;
    }

    public void Dispose() => _borrowed += pool.Borrow(-_borrowed);

    /// <summary>Bounds the growth of all windows of a stream. Thread-safe.</summary>
    internal sealed class Pool
    {
        public const int LimitBytes = 32 << 20;

        private readonly Lock _lock = new();
        private int _free = LimitBytes;

        /// <summary>Takes up to a number of bytes, and returns how many. A negative number gives bytes back.</summary>
        public int Borrow(int bytes)
        {
            lock (_lock)
            {
                bytes = Math.Min(bytes, _free);
                _free -= bytes;
                return bytes;
            }
        }
    }
}
