using Replication.Primitives;

namespace Replication.Kv.History;

/// <summary>The history holds of paged scans, which a tag in their ids marks.</summary>
internal static class ScanHolds
{
    private const long Tag = 0x5CA9;
    private const int TagShift = 48;

    /// <summary>Gets how long a hold outlasts its scan, so that a watch can catch up from the scan's position. Part of
    /// the format.</summary>
    public static TimeSpan Linger { get; } = TimeSpan.FromMinutes(1);

    public static long IdOf(long random) => (Tag << TagShift) | (random >>> (64 - TagShift));

    /// <summary>Drops the hold of the scan that finished first, if any, so that frequent scans cannot crowd out links
    /// and backups.</summary>
    public static HistoryHold[] MakeRoom(HistoryHold[] holds, HybridTimestamp now)
    {
        long limit = now.UnixMilliseconds + (long)Linger.TotalMilliseconds;
        IEnumerable<HistoryHold> finished = holds.Where(hold => hold.Id >> TagShift == Tag && hold.Until <= limit);
        return [.. holds.Except(finished.OrderBy(hold => hold.Until).Take(1))];
    }
}
