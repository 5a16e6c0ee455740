using System.Diagnostics.Metrics;
using Replication.Diagnostics;
using Replication.Storage.Caching;
using Replication.Storage.Engine;
using Replication.Storage.Manifests;

namespace Replication.Runtime;

/// <summary>Registers the instruments of the built-in engine. Groups with another engine report nothing.</summary>
internal sealed class EngineGauges(ReplicationMetrics metrics, Func<IEnumerable<HostedGroup>> groups)
{
    public void Register()
    {
        metrics.Observe(MetricNames.TableSize, "By", "Tables, segments and value files.",
            () => PerGroup(store => store.FileBytes));
        metrics.ObserveTotal(MetricNames.TableBytesWritten, "By", "Written by checkpoints, compactions and installs.",
            () => PerGroup(store => store.WrittenBytes));
        metrics.ObserveTotal(MetricNames.TableReads, "{read}", "Reads of table files.",
            () => PerNode(cache => cache.OpenFiles.Reads));
        metrics.Observe(MetricNames.CompactionBacklog, "{run}", "Level-0 runs.",
            () => PerGroup(store => store.TopRuns));
        metrics.Observe(MetricNames.CacheUsage, "By", "Memory that the block cache has allocated.",
            () => PerNode(cache => cache.AllocatedBytes));
        metrics.Observe(MetricNames.CacheLimit, "By", "The capacity of the block cache.",
            () => PerNode(cache => cache.CapacityBytes));
        metrics.ObserveTotal(MetricNames.CacheHits, "{lookup}", "Lookups that found their block in the cache.",
            () => PerNode(cache => cache.Hits));
        metrics.ObserveTotal(MetricNames.CacheMisses, "{lookup}", "Lookups that did not find their block in the cache.",
            () => PerNode(cache => cache.Misses));
    }

    private IEnumerable<Measurement<long>> PerGroup(Func<ManifestStore, long> read) =>
        from hosted in groups()
        let engine = hosted.Engine as LsmEngine
        where engine is not null
        select new Measurement<long>(read(engine.Store), Instruments.Group(hosted.Name));

    // All engines of a node share one cache.
    private IEnumerable<Measurement<long>> PerNode(Func<BlockCache, long> read) =>
        groups().Select(hosted => hosted.Engine).OfType<LsmEngine>().Take(1)
            .Select(engine => new Measurement<long>(read(engine.Store.Folder.Cache)));
}
