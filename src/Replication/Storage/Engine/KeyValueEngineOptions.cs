using Replication.Storage.Caching;
using Replication.Storage.Engine.Spilling;

namespace Replication.Hosting;

/// <summary>Sizes and limits of a key-value engine.</summary>
public sealed class KeyValueEngineOptions
{
    internal const long StandaloneCacheBytes = 256L << 20;

    /// <summary>Gets or sets how long, in log time, a custom engine keeps overwritten values for reads at a timestamp.
    /// A host does not pass it to the built-in engine.</summary>
    /// <value>The default value is 0. At most 1 h.</value>
    public TimeSpan VersionWindow { get; set; }

    /// <summary>Gets or sets the largest size, in bytes, of the node's cache of keys, values, indexes and filters. All
    /// stores and logs share it, and it never exceeds a quarter of the memory limit.</summary>
    /// <value>The default value is 0, which follows the memory limit: a quarter of the host's <c>MemoryLimitBytes</c>
    /// if that is set, or else the larger of 256 MiB and an eighth of the heap limit. Below 1 GiB the share falls to an
    /// eighth. A host passes 256 MiB to a custom engine instead of 0. Other values must be at least 16 MiB.</value>
    public long ValueCacheBytesMax { get; set; }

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

    /// <summary>Gets or sets the budget that these engines share; null gives each a default one.</summary>
    internal ApplyBudget? ApplyBudget { get; set; }

    /// <summary>Gets the cache size of an engine that shares none.</summary>
    internal long OwnCacheBytes => ValueCacheBytesMax > 0 ? ValueCacheBytesMax : StandaloneCacheBytes;

    /// <summary>Makes a copy whose engines share a cache.</summary>
    internal KeyValueEngineOptions WithSharedCache(long bytes, int maxOpenFiles = 512)
    {
        var copy = (KeyValueEngineOptions)MemberwiseClone();
        copy.SharedCache = new BlockCache(bytes, maxOpenFiles);
        return copy;
    }
}
