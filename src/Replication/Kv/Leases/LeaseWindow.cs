namespace Replication.Kv.Leases;

/// <summary>The start of one order of the <see cref="LeaseIndex"/>, in memory. Used by the executor only.</summary>
internal sealed class LeaseWindow(LeaseOrder order)
{
    private readonly SortedSet<LeaseEnd> _ends = [];
    private readonly Dictionary<long, (long Time, long RenewedBy)> _leases = [];

    public LeaseOrder Order => order;

    /// <summary>Gets or sets the place up to which it holds every indexed lease. It holds no later one.</summary>
    public LeaseEnd Through { get; set; } = LeaseEnd.Max;

    public bool IsComplete => Through == LeaseEnd.Max;

    /// <summary>Gets the earliest end that it holds; null if it is empty.</summary>
    public long? Next => _ends.Count == 0 ? null : _ends.Min.Time;

    public int Count => _ends.Count;

    /// <summary>Adds or moves a lease. Returns false if its place is outside the window.</summary>
    public bool TryPut(in LeaseRow lease)
    {
        Remove(lease.Id);
        var end = LeaseEnd.Of(lease);
        if (end.CompareTo(Through) > 0)
        {
            return false;
        }

        _leases.Add(lease.Id, (end.Time, lease.RenewedBy));
        _ends.Add(end);
        return true;
    }

    public bool Remove(long id) => _leases.Remove(id, out var lease) && _ends.Remove(new(lease.Time, id));

    /// <summary>Shortens the window by its last lease, which must not be the only one, and returns its id.</summary>
    public long EvictLast()
    {
        long id = _ends.Max.Id;
        Remove(id);
        Through = _ends.Max;
        return id;
    }

    public void Clear(bool isComplete)
    {
        _leases.Clear();
        _ends.Clear();
        Through = isComplete ? LeaseEnd.Max : LeaseEnd.Min;
    }

    /// <summary>Lists the first leases that are due, as pairs of id and renewal index.</summary>
    public long[] DueAt(long now, int max) =>
    [
        .. _ends.TakeWhile(lease => lease.Time <= now).Take(max)
            .SelectMany(lease => new[] { lease.Id, _leases[lease.Id].RenewedBy }),
    ];
}
