using Replication.Cluster.Levels;
using Replication.Kv.History;
using Replication.Storage.Engine;
using Replication.Storage.Engine.Snapshots;

namespace Replication.Kv.Links;

/// <summary>The keys that a store may lose without a report when it becomes a standby. A service writes them as soon as
/// it runs, so an unused store has them too.</summary>
/// <remarks>Replicas apply <c>Attach</c> by this rule, so a change to it needs a new format.</remarks>
internal static class DisposableKeys
{
    private const int HeaderBytes = 10;

    /// <summary>Tells whether a store has no other keys than locks, elections, seed marks and cache entries.</summary>
    public static bool AreAll(EngineSnapshot state, StoreHead? head, Func<Row, ReadOnlyMemory<byte>> valueOf) =>
        state.Rows(KeySpace.User, default, default)
            .All(row => head?.Has(Feature.DisposableKeys) == true && IsDisposable(row, valueOf));

    // An application may keep its own data under these prefixes. A lock has a lease, and a cache entry has a header.
    private static bool IsDisposable(Row row, Func<Row, ReadOnlyMemory<byte>> valueOf) =>
        KeyOwnership.IsLockKey(row.Key.Span) ? row.Revisions.Lease != 0
        : row.Key.Span.StartsWith("_cache/"u8) ? row.ValueBytes >= HeaderBytes && valueOf(row).Span is [1, <= 1, ..]
        : row.Key.Span.StartsWith("_seeded/"u8);
}
