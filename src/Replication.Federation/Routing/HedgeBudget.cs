namespace Replication.Federation.Routing;

/// <summary>A token bucket that reads fill and hedges drain. It starts empty, so hedges never exceed their share.
/// Thread-safe.</summary>
internal sealed class HedgeBudget(double share)
{
    private const int MaxBurst = 20;

    private readonly Lock _lock = new();
    private double _tokens;

    /// <summary>Counts a read, and tells whether a hedge is affordable now.</summary>
    public bool Earn()
    {
        lock (_lock)
        {
            _tokens = Math.Min(_tokens + share, MaxBurst);
            return _tokens >= 1;
        }
    }

    public bool TrySpend()
    {
        lock (_lock)
        {
            bool isAffordable = _tokens >= 1;
            _tokens -= isAffordable ? 1 : 0;
            return isAffordable;
        }
    }
}
