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

    public static bool IsScan(long id) => id >> TagShift == Tag;
}
