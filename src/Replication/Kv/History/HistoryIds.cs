namespace Replication.Kv.History;

/// <summary>The layout of a history id: a random lineage (24 bits) that a store keeps for life, the epoch (16 bits),
/// and 23 random bits. A replica can thus tell a foreign id from one that it has not applied yet.</summary>
internal static class HistoryIds
{
    private const int EpochShift = 23;
    private const int LineageShift = 39;
    private const long EpochMask = 0xFFFFL << EpochShift;
    private const long RandomMask = (1L << EpochShift) - 1;

    public static int EpochOf(long id) => (int)((id & EpochMask) >> EpochShift);

    public static long LineageOf(long id) => id >> LineageShift;

    public static long First(long random) => (random & long.MaxValue & ~EpochMask) | (1L << EpochShift);

    public static long Next(long id, long random) => ((id & ~RandomMask) + (1L << EpochShift)) | (random & RandomMask);
}
