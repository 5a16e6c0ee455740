namespace Replication.Federation.Planning;

/// <summary>The partial order of the read levels.</summary>
internal static class ReadLevels
{
    public static bool Implies(this ReadLevel served, ReadLevel requested) => served == requested || requested switch
    {
        ReadLevel.LeaseLinearizable or ReadLevel.BoundedStaleness or ReadLevel.Session =>
            served is ReadLevel.Linearizable or ReadLevel.LeaseLinearizable,
        ReadLevel.ConsistentPrefix or ReadLevel.Eventual => served < requested,
        _ => false,
    };

    /// <summary>Translates a request to a level that implies it, and drops its fallbacks.</summary>
    public static ReadConsistency At(this ReadConsistency request, ReadLevel level) => level switch
    {
        ReadLevel.Linearizable => ReadConsistency.Linearizable,
        ReadLevel.LeaseLinearizable => ReadConsistency.LeaseLinearizable,
        ReadLevel.BoundedStaleness =>
            ReadConsistency.BoundedStaleness(request.Level == level ? request.MaxStaleness : TimeSpan.FromDays(365)),
        ReadLevel.Session => ReadConsistency.Session(request.Token),
        ReadLevel.ConsistentPrefix => ReadConsistency.ConsistentPrefix,
        ReadLevel.Eventual => ReadConsistency.Eventual,
        _ when request.Revision > 0 => ReadConsistency.Snapshot(request.Revision, request.HistoryId),
        _ when request.MaxStaleness > TimeSpan.Zero => ReadConsistency.SnapshotNewest(request.MaxStaleness),
        _ => ReadConsistency.Snapshot(request.Timestamp),
    };
}
