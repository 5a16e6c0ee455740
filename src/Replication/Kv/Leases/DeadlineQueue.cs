namespace Replication.Kv.Leases;

/// <summary>The leases that end at a wall-clock time, in that order. Used by the executor only.</summary>
internal sealed class DeadlineQueue
{
    private readonly SortedSet<(long Deadline, long Id)> _order = [];
    private readonly Dictionary<long, (long Deadline, long GrantedBy)> _leases = [];

    /// <summary>Gets the earliest deadline in Unix milliseconds; null if there is none.</summary>
    public long? Next => _order.Count == 0 ? null : _order.Min.Deadline;

    public int Count => _order.Count;

    public void Add(long id, long deadline, long grantedBy)
    {
        Remove(id);
        _leases.Add(id, (deadline, grantedBy));
        _order.Add((deadline, id));
    }

    public void Remove(long id)
    {
        if (_leases.Remove(id, out var lease))
        {
            _order.Remove((lease.Deadline, id));
        }
    }

    public void Clear()
    {
        _leases.Clear();
        _order.Clear();
    }

    /// <summary>Lists the first leases that are due, as pairs of id and grant index.</summary>
    public long[] DueAt(long now, int max) =>
    [
        .. _order.TakeWhile(lease => lease.Deadline <= now).Take(max)
            .SelectMany(lease => new[] { lease.Id, _leases[lease.Id].GrantedBy }),
    ];
}
