namespace Replication.Kv.History;

/// <summary>The layout of a history id: a random lineage (24 bits) that a store keeps for life, the epoch (16 bits),
/// and 23 random bits. A replica can thus tell a foreign id from one that it has not applied yet.</summary>
internal static class HistoryIds
{
    public const int LastEpoch = 0xFFFF;

    /// <summary>Operators cannot promote beyond this epoch. The rest is left for recoveries and the arbiter.</summary>
    public const int LastPromotedEpoch = 65_000;

    private const int EpochShift = 23;
    private const int LineageShift = 39;
    private const long EpochMask = 0xFFFFL << EpochShift;
    private const long RandomMask = (1L << EpochShift) - 1;

    public static int EpochOf(long id) => (int)((id & EpochMask) >> EpochShift);

    public static long LineageOf(long id) => id >> LineageShift;

    public static long First(long random) => (random & long.MaxValue & ~EpochMask) | (1L << EpochShift);

    public static long WithEpoch(long id, int epoch) => (id & ~EpochMask) | ((long)epoch << EpochShift);

    /// <summary>Gets the id of a later epoch. One beyond the last spills into the lineage, as in release 0.2.</summary>
    public static long Next(long id, long random, int epoch) =>
        ((id & ~EpochMask & ~RandomMask) + ((long)epoch << EpochShift)) | (random & RandomMask);
}
