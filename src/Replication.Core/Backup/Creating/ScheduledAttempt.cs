namespace Replication.Backup.Creating;

/// <summary>What a schedule knows before it takes a backup.</summary>
/// <param name="Lineage">The cluster's lineage in the location.</param>
/// <param name="Unavailable">The stores and logs that have just failed to respond, each with its error.</param>
/// <param name="First">Those to copy first, because the previous attempt lacked them.</param>
internal sealed record ScheduledAttempt(
    int Lineage, IReadOnlyDictionary<string, Exception> Unavailable, IReadOnlyList<string> First);
