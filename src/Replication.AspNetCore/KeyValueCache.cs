using System.Collections.Concurrent;
using Microsoft.Extensions.Caching.Distributed;
using Replication.Caching;
using Replication.Stores;

namespace Replication;

/// <summary>An <see cref="IDistributedCache"/> in a key-value store, with linearizable reads. Thread-safe.</summary>
/// <remarks>It has a quota and a maximum lifetime; see <see cref="KeyValueCacheOptions"/>. Reading an entry with a
/// sliding expiration also costs a write. The synchronous methods block a thread. On a standby, reads use its copy and
/// renew nothing.</remarks>
internal sealed class KeyValueCache : IDistributedCache
{
    internal const string DefaultPrefix = LibraryKeys.Cache + "/";

    private readonly HelperSource<PartitionedStore> _store;
    private readonly string _prefix;
    private readonly TimeProvider _time;
    private readonly KeyValueCacheOptions _options;
    private readonly ConcurrentDictionary<string, CacheQuota> _quotas = [];

    /// <summary>Creates a cache, without calling the store.</summary>
    /// <param name="store">The store, without partitions. The cache does not own it.</param>
    /// <param name="prefix">The start of the cache's keys in the store. It ends with '/' or ':'.</param>
    /// <param name="timeProvider">The clock for absolute expiration; null for the system clock.</param>
    /// <param name="options">The quota and the maximum lifetime; null for the defaults.</param>
    public KeyValueCache(
        IKeyValueStore store, string prefix = DefaultPrefix, TimeProvider? timeProvider = null,
        KeyValueCacheOptions? options = null)
        : this(prefix, HelperSources.Of(PartitionedStore.Of(store)), timeProvider, options)
    {
    }

    internal KeyValueCache(
        string prefix, HelperSource<PartitionedStore> store, TimeProvider? timeProvider,
        KeyValueCacheOptions? options = null)
    {
        _options = (options ?? new()).ValidatedCopy(prefix);
        (_store, _prefix, _time) = (store, prefix, timeProvider ?? TimeProvider.System);
    }

    private long Now => _time.GetUtcNow().UtcTicks;

    /// <inheritdoc/>
    public byte[]? Get(string key) => GetAsync(key).GetAwaiter().GetResult();

    /// <inheritdoc/>
    public Task<byte[]?> GetAsync(string key, CancellationToken token = default) =>
        _store.CallAsync(store => ReadAsync(store, key, token), token);

    /// <inheritdoc/>
    public void Set(string key, byte[] value, DistributedCacheEntryOptions options) =>
        SetAsync(key, value, options).GetAwaiter().GetResult();

    /// <inheritdoc/>
    /// <exception cref="ArgumentOutOfRangeException">The absolute expiration is not in the future.</exception>
    /// <exception cref="CacheFullException">The entry does not fit within the quota.</exception>
    public Task SetAsync(
        string key, byte[] value, DistributedCacheEntryOptions options, CancellationToken token = default)
    {
        ArgumentNullException.ThrowIfNull(value);
        ArgumentNullException.ThrowIfNull(options);
        long now = Now;
        long lifetime = options.AbsoluteExpirationRelativeToNow?.Ticks
            ?? options.AbsoluteExpiration?.UtcTicks - now ?? CacheEntry.Never;
        if (lifetime <= 0)
        {
            throw new ArgumentOutOfRangeException(
                nameof(options), options.AbsoluteExpiration, "AbsoluteExpiration has passed. Use a future time.");
        }

        string stored = KeyOf(key);
        if (TagInvalidation.IsTag(key) && value.Length == sizeof(long))
        {
            byte[] record = new CacheEntry(value, CacheEntry.Never).Encode();
            return _store.RunAsync(store => InvalidateAsync(store, stored, record, token), token);
        }

        lifetime = Math.Min(lifetime, _options.MaxLifetime.Ticks);
        long idle = Math.Min(lifetime, options.SlidingExpiration?.Ticks ?? lifetime);
        var put = TxnOperation.Put(
            stored, new CacheEntry(value, now + lifetime, IsSliding: idle < lifetime).Encode(),
            TimeSpan.FromSeconds(Math.Ceiling(new TimeSpan(idle).TotalSeconds)));
        return _store.RunAsync(store => WriteAsync(store, stored, put, token), token);
    }

    /// <inheritdoc/>
    public void Refresh(string key) => Get(key);

    /// <inheritdoc/>
    public Task RefreshAsync(string key, CancellationToken token = default) => GetAsync(key, token);

    /// <inheritdoc/>
    public void Remove(string key) => RemoveAsync(key).GetAwaiter().GetResult();

    /// <inheritdoc/>
    public Task RemoveAsync(string key, CancellationToken token = default) =>
        _store.CallAsync(store => store.DeleteAsync(KeyOf(key), token), token);

    private async Task<byte[]?> ReadAsync(PartitionedStore whole, string key, CancellationToken token)
    {
        string stored = KeyOf(key);
        IKeyValueStore store = whole.PartitionFor(stored);
        ReadConsistency served = default;
        KeyValueReadResult read = await StandbyReads
            .ReadAsync(level => store.GetAsync(stored, served = level, token).AsTask()).ConfigureAwait(false);
        if (CacheEntry.Decode(read.Value) is not { } entry || entry.Deadline <= Now)
        {
            long floor = TagInvalidation.IsMergeable(key)
                ? (await QuotaOf(whole, stored).ReadLedgerAsync(served, token).ConfigureAwait(false)).TagFloor
                : 0;
            return floor == 0 ? null : TagInvalidation.ValueOf(floor);
        }

        // The lease ends with this value, so renewing it cannot extend or restore a replaced entry.
        if (entry.IsSliding && read.LeaseId != 0 && served == ReadConsistency.Linearizable)
        {
            await store.KeepAliveAsync(read.LeaseId, token).ConfigureAwait(false);
        }

        return entry.Value.ToArray();
    }

    private async Task WriteAsync(PartitionedStore store, string key, TxnOperation put, CancellationToken token)
    {
        CacheQuota quota = QuotaOf(store, key);
        if (await quota.TryAddAsync(put, token).ConfigureAwait(false)
            || await quota.TryReplaceAsync(put, token).ConfigureAwait(false))
        {
            return;
        }

        // HybridCache only logs the error, and other instances would go on reading the outdated value.
        IKeyValueStore partition = store.PartitionFor(key);
        if ((await partition.GetAsync(put.Key, ReadConsistency.Linearizable, token).ConfigureAwait(false)).Found)
        {
            await store.DeleteAsync(key, token).ConfigureAwait(false);
        }

        throw new CacheFullException(
            $"The cache '{_prefix}' has no room for an entry of {put.Key.Length + put.Value.Length} bytes in store "
            + $"'{partition.Name}', where its quota is {quota.Limit.Entries} entries and {quota.Limit.Bytes} bytes. "
            + "The key now has no value. Let entries expire sooner, or raise MaxEntries or MaxBytes in "
            + "KeyValueCacheOptions.");
    }

    private async Task InvalidateAsync(PartitionedStore store, string key, byte[] record, CancellationToken token)
    {
        byte[] bytes = ValueFormats.Encode(key);
        await store.PutAsync(bytes, record, token).ConfigureAwait(false);

        // It is stored even without room. Asking for room leads to the count that merges old records.
        await QuotaOf(store, key).TryTakeAsync(CacheSize.Of(bytes, record), token).ConfigureAwait(false);
    }

    private CacheQuota QuotaOf(PartitionedStore store, string key) =>
        _quotas.GetOrAdd(store.PartitionFor(key).Name, _ => new(store, store.PartitionOf(key), _prefix, _options));

    private string KeyOf(string key)
    {
        ArgumentNullException.ThrowIfNull(key);
        return key.StartsWith(CacheLedger.Name, StringComparison.Ordinal)
            ? throw new ArgumentException(
                $"The cache keeps its quota under keys that start with '{CacheLedger.Name}'. Choose another key.",
                nameof(key))
            : _prefix + key;
    }
}
