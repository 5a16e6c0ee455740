namespace Replication.Kv.History;

/// <summary>The gaps that keep a store from reusing the revisions of lost writes.</summary>
/// <remarks>A revision is the number of writes plus whole steps. An epoch that may follow a loss starts with one step
/// for each earlier epoch. It thus passes every history of a lower epoch that is less than a step ahead.</remarks>
internal static class RevisionGaps
{
    /// <summary>All epochs together add less than 2^52, so revisions stay exact for clients that use doubles.</summary>
    public const long Step = 1L << 36;

    /// <summary>Gets the revision at which an epoch continues after a cut.</summary>
    /// <param name="cut">The last revision that was kept.</param>
    /// <param name="cutEpoch">The epoch that wrote it.</param>
    /// <param name="epoch">The new epoch.</param>
    /// <remarks>It needs no record of earlier gaps, so it holds for a copy that stopped or was rewound anywhere. The
    /// second term matters for a store with more than a step of writes, and in the last epoch.</remarks>
    public static long After(long cut, int cutEpoch, int epoch) =>
        Math.Max(((epoch - 1) * Step) + (cut % Step), cut + (Math.Max(1, epoch - cutEpoch) * Step));

    /// <summary>Tells whether only gaps lie between two revisions of one history.</summary>
    public static bool HasNoWrites(long from, long to) => (to - from) % Step == 0;

    /// <summary>Tells whether a store at a revision has never been written. It starts at revision 1.</summary>
    public static bool IsUnwritten(long revision) => revision == 0 || HasNoWrites(1, revision);

    /// <summary>Removes the gaps from the distance between two revisions.</summary>
    public static long? WritesIn(long? distance) => distance - ((distance + (Step / 2)) & -Step);
}
