namespace Replication.Groups.Snapshots;

/// <summary>Limits and times of snapshots on their way between members.</summary>
internal sealed class SnapshotSettings
{
    /// <summary>The most bytes of one range: a larger one is answered by its beginning. Buffers of that size stay off
    /// the large object heap.</summary>
    public const int ChunkBytesMax = 64 << 10;

    /// <summary>Gets the most bytes that a group asks for in a second.</summary>
    public long BytesPerSecondMax { get; init; } = 64L << 20;

    /// <summary>Gets a further limit for the replica of a placed group until it has a vote.</summary>
    public long MaxMoveBytesPerSecond { get; init; } = long.MaxValue;

    /// <summary>Gets the free bytes of the disk below which no file is received.</summary>
    public long DiskReserveBytes { get; init; }

    /// <summary>Gets the bytes of a range.</summary>
    public int ChunkBytes { get; init; } = ChunkBytesMax;

    /// <summary>Gets how many ranges are asked for, or on their way to the disk, at a time.</summary>
    public int ChunksInFlightMax { get; init; } = 32;

    /// <summary>Gets after how many bytes received the progress is made durable, and how many bytes are checked in one
    /// piece of background work: others wait behind it.</summary>
    public long StepBytes { get; init; } = 64L << 20;

    /// <summary>Gets how often a file is offered to a follower that doesn't ask for it.</summary>
    public TimeSpan OfferInterval { get; init; } = TimeSpan.FromSeconds(1);

    /// <summary>Gets after how long without a word the other side counts as gone.</summary>
    public TimeSpan SilenceMax { get; init; } = TimeSpan.FromSeconds(30);
}
