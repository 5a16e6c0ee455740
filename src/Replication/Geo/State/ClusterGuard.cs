using Replication.Raft.Primitives;

namespace Replication.Geo.State;

/// <summary>The role and the lease that all groups of a node share. Thread-safe.</summary>
internal sealed class ClusterGuard
{
    private volatile ClusterRole? _role;
    private Grant? _grant;
    private volatile bool _hasData;

    /// <summary>Gets or sets the role; null if the cluster has neither a record nor settings for one.</summary>
    public ClusterRole? Role
    {
        get => _role;
        set => _role = value;
    }

    /// <summary>Gets what tells whether any group of this node has been written.</summary>
    public Func<bool> FindData { get; init; } = () => false;

    /// <summary>Notes that nobody can take over under some terms before a moment.</summary>
    public void Leased(long terms, Instant until)
    {
        // The arbiter's and the standby's replies race.
        for (Grant? old = Volatile.Read(ref _grant);
            old is null || terms > old.Terms || (terms == old.Terms && until > old.Until);
            old = Volatile.Read(ref _grant))
        {
            Interlocked.CompareExchange(ref _grant, new(terms, until), old);
        }
    }

    /// <summary>Forgets the lease when the cluster joins another pair, whose terms count anew.</summary>
    public void DropLease() => Volatile.Write(ref _grant, null);

    /// <summary>Tells whether this node has a lease under some terms or later ones, or they need none.</summary>
    public bool HasLease(long terms, Instant now) =>
        (Volatile.Read(ref _grant) is { } grant && grant.Terms >= terms && now < grant.Until)
        || (_role is { HasArbiter: false } role && role.Terms >= terms);

    public bool HasLease(string store, GeoState state, Instant now) => state.LeaseTerms > 0
        ? HasLease(state.LeaseTerms, now)
        : _role is not { IsArmed: true } role || IsOutside(role, store, state) || HasLease(role.Terms, now);

    /// <summary>Tells whether a group that is a primary itself may act as one in this cluster.</summary>
    /// <remarks>A linked group follows the cluster by its own entries, which may be ahead of this node's record.
    /// </remarks>
    public bool HasRole(string store, GeoState state) => _role switch
    {
        null => true,
        var role when state.ClusterEpoch > 0 =>
            role.Role is not (GeoRole.Standby or GeoRole.Fenced) || role.Epoch <= state.ClusterEpoch,
        var role when IsOutside(role, store, state) => true,

        // A cluster that is in use may be given the settings in a deploy. An empty one may have been replaced.
        { Role: null } => _hasData || (_hasData = FindData()),
        var role => role.Role == GeoRole.Primary && !role.Awaited.Contains(store),
    };

    /// <summary>Tells whether a failover has left a group without its data, before it has a link that says so.
    /// </summary>
    public bool LacksCopy(string store, GroupHead? head) =>
        _role is { Role: GeoRole.Primary, Awaited.Count: > 0 } role && head is null or { Geo.ClusterEpoch: 0 }
        && role.Awaited.Contains(store);

    private static bool IsOutside(ClusterRole role, string store, GeoState state) =>
        state.Mesh is not null || role.Excluded.Contains(store);

    private sealed record Grant(long Terms, Instant Until);
}
