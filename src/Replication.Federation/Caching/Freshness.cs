namespace Replication.Federation.Caching;

/// <summary>Proves how current a copy of one partition is, from positions that were read in the store. It has no I/O
/// or clock, and is not thread-safe.</summary>
/// <remarks>That a watch delivers nothing proves nothing: the store may be idle, or the watch cut off.</remarks>
internal sealed class Freshness(StorePosition start)
{
    private const int MaxPending = 64;

    private readonly List<(StorePosition Position, TimeSpan At)> _pending = [];

    /// <summary>Gets the position up to which the copy has every change.</summary>
    public StorePosition Position { get; private set; } = start;

    /// <summary>Gets the time before which the copy has every acknowledged write; null if there is no proof.</summary>
    public TimeSpan? CurrentAt { get; private set; }

    /// <summary>Notes that every write acknowledged before a time is at or below a position.</summary>
    public void Sampled(StorePosition position, TimeSpan at)
    {
        if (_pending.Count == MaxPending)
        {
            _pending.RemoveAt(MaxPending - 1);
        }

        _pending.Add((position, at));
        Applied(Position);
    }

    public void Applied(StorePosition position)
    {
        Position = position;

        // Another history may have other writes under the same revisions.
        int last = _pending.FindLastIndex(sample =>
            sample.Position.HistoryId == position.HistoryId && sample.Position.Revision <= position.Revision);
        if (last >= 0)
        {
            CurrentAt = CurrentAt > _pending[last].At ? CurrentAt : _pending[last].At;
            _pending.RemoveRange(0, last + 1);
        }
    }
}
