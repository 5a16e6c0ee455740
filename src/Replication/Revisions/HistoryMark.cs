namespace Replication.Kv.History;

/// <summary>A revision, its log time, and the offset in the history stream at which its record ends.</summary>
internal readonly record struct HistoryMark(long Revision, HybridTimestamp Timestamp, long Offset)
{
    // A new snapshot on a standby can lower the revision, and an oversized revision adds no bytes.
    public bool Precedes(in HistoryMark other) =>
        Offset < other.Offset || (Offset == other.Offset && Revision < other.Revision);
}
