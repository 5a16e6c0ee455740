namespace Replication.Kv.History;

/// <summary>The changes of a revision that may be too large for memory. A long one is read again for each pass.
/// </summary>
internal readonly record struct ChangeSequence(IEnumerable<PendingChange> Changes, long HistoryBytes)
{
    public const int MaxKeptChanges = 1024;

    /// <summary>Measures changes to distinct keys. Each enumeration must give the same changes.</summary>
    public static ChangeSequence Of(IEnumerable<PendingChange> changes)
    {
        List<PendingChange>? kept = new(1);
        long bytes = 0;
        foreach (PendingChange change in changes)
        {
            bytes += change.HistoryBytes;
            kept = kept?.Count < MaxKeptChanges ? kept : null;
            kept?.Add(change);
        }

        return new(kept ?? changes, bytes);
    }
}
