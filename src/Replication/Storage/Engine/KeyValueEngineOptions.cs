using Replication.Storage.Caching;

namespace Replication.Storage.Engine;

/// <summary>Sizes and limits of a key-value engine.</summary>
public sealed class KeyValueEngineOptions
{
    /// <summary>Gets or sets how long, in log time, overwritten values are kept for reads at a timestamp.</summary>
    /// <value>The default value is 0: stores read nothing but their newest state. At most 1 h.</value>
    public TimeSpan VersionWindow { get; set; }

    /// <summary>Gets or sets the most bytes of values that are kept in memory; others are read back from disk, after a
    /// start all of them once.</summary>
    /// <remarks>Recently written keys, at about 240 bytes each, may take the same amount again.
    /// Values that no checkpoint has yet come on top. In a store with more values than fit, so does about as
    /// much memory as the last checkpoint wrote: it waits for the next writes, also if none come.</remarks>
    /// <value>The default value is 256 MiB. At least 16 MiB.</value>
    public long ValueCacheBytesMax { get; set; } = 256L << 20;

    /// <summary>Gets or sets the share of dead bytes from which the engine's log is compacted.</summary>
    /// <remarks>On a nearly full disk the log is compacted from a share of 0.05.</remarks>
    /// <value>The default value is 0.5. From 0.1 to 0.9.</value>
    public double CompactionDeadRatio { get; set; } = 0.5;

    /// <summary>Gets or sets the free disk space below which the host rejects writes; set by the host.</summary>
    internal long DiskReserveBytes { get; set; }

    /// <summary>Gets or sets whether the owner repairs the built-in engine, which then opens despite damage.</summary>
    internal bool IsRepairedByOwner { get; set; }

    /// <summary>Gets or sets the cache of all engines that are opened with these options; null for none.</summary>
    internal BlockCache? SharedCache { get; set; }

    /// <summary>Makes a copy whose engines share a cache budget, each within <see cref="ValueCacheBytesMax"/>.
    /// </summary>
    internal KeyValueEngineOptions WithSharedCache(long bytes)
    {
        var copy = (KeyValueEngineOptions)MemberwiseClone();
        copy.SharedCache = new BlockCache(Math.Min(bytes, ValueCacheBytesMax));
        return copy;
    }
}
