namespace Replication.Federation.Databases;

/// <summary>Proves how stale a copy is at most, from positions that were sampled on its primary. Thread-safe.
/// </summary>
/// <remarks>A sample covers every write that was acknowledged before the sample was begun. A copy that has replayed
/// its position therefore lacks only later writes. Times are readings of one monotonic clock of this process.</remarks>
internal sealed class PrimaryPositions
{
    public const int Capacity = 128;

    private readonly Lock _gate = new();

    // Both times and positions strictly ascend.
    private readonly List<(TimeSpan Begun, ulong Position)> _samples = [];
    private string? _history;

    public int Count
    {
        get
        {
            lock (_gate)
            {
                return _samples.Count;
            }
        }
    }

    /// <summary>Records the position of a server that was the primary when it responded.</summary>
    /// <param name="begun">The time before the request was sent, not that of the response.</param>
    /// <param name="history">What makes positions comparable: a system and timeline, or a replication id.</param>
    /// <param name="position">A position at or after every acknowledged write.</param>
    public void Add(TimeSpan begun, string history, ulong position)
    {
        lock (_gate)
        {
            if (_samples is [.., var newest] && begun <= newest.Begun)
            {
                return;
            }

            if (history != _history)
            {
                _samples.Clear();
                _history = history;
            }

            // A later sample that is no further ahead proves more.
            while (_samples is [.., var last] && last.Position >= position)
            {
                _samples.RemoveAt(_samples.Count - 1);
            }

            _samples.Add((begun, position));
            if (_samples.Count > Capacity)
            {
                _samples.RemoveAt(LeastUseful(begun));
            }
        }
    }

    /// <summary>Returns an upper bound of a copy's staleness; null if no sample proves one.</summary>
    /// <param name="now">A time at or after the start of the read.</param>
    /// <param name="history">The history to which <paramref name="replayed"/> belongs.</param>
    /// <param name="replayed">The copy's position, taken before the data was read or atomically with it.</param>
    public TimeSpan? StalenessOf(TimeSpan now, string history, ulong replayed)
    {
        lock (_gate)
        {
            for (int i = history == _history ? _samples.Count - 1 : -1; i >= 0; i--)
            {
                if (_samples[i].Position <= replayed)
                {
                    return now > _samples[i].Begun ? now - _samples[i].Begun : TimeSpan.Zero;
                }
            }

            return null;
        }
    }

    // Dropping a sample only loosens bounds. This picks the one that loosens them by the smallest factor.
    private int LeastUseful(TimeSpan now) => Enumerable.Range(1, _samples.Count - 2)
        .MinBy(i => (now - _samples[i - 1].Begun) / (now - _samples[i].Begun));
}
