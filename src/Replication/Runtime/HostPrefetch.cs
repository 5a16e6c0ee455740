using Replication.Groups.Prefetching;
using Replication.Groups.Shell;
using Replication.Kv.Prefetching;
using Replication.Storage.Engine;

namespace Replication.Runtime;

/// <summary>Connects a node's stores to one <see cref="PrefetchPool"/>, which runs on the worker pool.</summary>
internal sealed class HostPrefetch(WorkerPool workers, HostParts parts)
{
    private readonly long _start = parts.TimeProvider.GetTimestamp();
    private readonly PrefetchPool _pool =
        new(Enumerable.Range(0, PrefetchPool.Lanes).Select(_ => workers.CreateQueue()), parts.Memory.CacheBytes);

    /// <summary>Creates the prefetcher of a store with the built-in engine; null for any other group.</summary>
    public GroupPrefetcher? For(HostedGroup group)
    {
        if (group is not { Duties: not null, Machine.Compaction: EngineCompaction { Engine: var engine } })
        {
            return null;
        }

        engine.Store.Folder.Cache.Latency.Clock ??= () => parts.TimeProvider.GetElapsedTime(_start);
        return new(_pool, new StoreRowSource(engine));
    }
}
