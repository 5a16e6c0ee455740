namespace Replication.Testing.Simulation.Subjects;

/// <summary>The settings that the resource drill needs, and that shrinking must keep.</summary>
internal static class DrillSettings
{
    public const long ReserveBytes = 1 << 20;
    public const int SegmentBits = 14;

    /// <summary>Adds the settings that the expected responses depend on.</summary>
    public static SimulationConfig WithPreconditions(SimulationConfig config) => config with
    {
        Groups = 1,
        IndexBytesMax = Math.Max(config.IndexBytesMax, 2 << 10),
        DiskReserveBytes = ReserveBytes,
        PageSizeBits = SegmentBits,
        SegmentSizeBits = SegmentBits,
        VersionWindowMilliseconds = 0,
        MaxHistoryAgeMilliseconds = Math.Min(config.MaxHistoryAgeMilliseconds, 10_000),
        DamagedNodesMax = 0,
        HasSmallSnapshotRanges = false,
    };
}
