using static Replication.Testing.Checkers.Stores.StoreOperations;

namespace Replication.Testing.Checkers.Stores;

/// <summary>Checks the four session guarantees by revision. The key of an operation names its session.</summary>
/// <remarks>Revisions suffice because every read is also checked to be the exact state at its revision.</remarks>
internal static class SessionGuarantees
{
    public static IEnumerable<Verdict> Violations(History history) =>
        from session in history.Ok("txn", "read").GroupBy(operation => operation.Key)
        where !session.Key.IsNull
        let timeline = new RevisionTimeline(session)
        from later in session
        where later.F == "txn" || new StoreRead(later).Level == ReadLevel.Session
        let earlier = timeline.MissedBy(later)
        where earlier is not null
        select Violation($"Session {session.Key} violates {Name(earlier, later)}.", earlier, later);

    private static string Name(Operation earlier, Operation later) => (earlier.F, later.F) switch
    {
        ("txn", "read") => "read-your-writes",
        ("read", "read") => "monotonic reads",
        ("txn", "txn") => "monotonic writes",
        _ => "writes-follow-reads",
    };
}
