namespace Replication.Invoking;

/// <summary>Where one watch continues after its source has failed. Not thread-safe.</summary>
/// <remarks>The position of a quiet range must stay within the retained history. So the source reports progress often,
/// and the caller sees every n-th report, or none. The position's history id makes the watch fail if a failover has
/// lost changes that it delivered.</remarks>
internal sealed class WatchPosition
{
    private static readonly TimeSpan MaxProgressInterval = TimeSpan.FromSeconds(2);

    private readonly ChangeQuery _first;
    private readonly long _progressEvery;
    private StorePosition? _last;
    private long _unreported;

    public WatchPosition(ChangeQuery query)
    {
        TimeSpan? wanted = ChangeQuery.Validated(query).ProgressInterval;
        _progressEvery = wanted is { } interval ? (long)Math.Ceiling(interval / MaxProgressInterval) : long.MaxValue;
        _first = query with { ProgressInterval = (wanted / _progressEvery) ?? MaxProgressInterval };
    }

    public bool HasBegun => _last is not null;

    /// <summary>Gets the query with which to open the source now.</summary>
    public ChangeQuery Query => _last is { } last ? _first.ContinueAfter(last) : _first;

    /// <summary>Moves past a batch, and returns whether the caller gets it.</summary>
    public bool Advance(ChangeBatch batch)
    {
        bool isWanted = !HasBegun || batch.Changes.Count > 0 || _unreported + 1 >= _progressEvery;
        (_last, _unreported) = (batch.Position, isWanted ? 0 : _unreported + 1);
        return isWanted;
    }
}
