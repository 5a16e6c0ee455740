using System.Buffers.Binary;
using Microsoft.Extensions.Caching.Distributed;
using Replication.Kv;
using Replication.Partitioning;
using Replication.Stores;

namespace Replication;

/// <summary>An <see cref="IDistributedCache"/> in a key-value store, with linearizable reads. Thread-safe.</summary>
/// <remarks>Reading an entry with a sliding expiration also costs a write. The synchronous methods block a thread.
/// On a standby, reads use its copy and renew nothing.</remarks>
public sealed class KeyValueCache : IDistributedCache
{
    internal const string DefaultPrefix = LibraryKeys.Cache + "/";

    // An entry is: version, 1 if sliding, the absolute expiration in UTC ticks (little-endian), the value.
    private const byte Version = 1;
    private const int DeadlineOffset = 2;
    private const int HeaderBytes = DeadlineOffset + sizeof(long);
    private const long Never = long.MaxValue;

    private readonly HelperSource<PartitionedStore> _store;
    private readonly string _prefix;
    private readonly TimeProvider _time;

    /// <summary>Creates a cache, without calling the store.</summary>
    /// <param name="store">The store. The cache does not own it.</param>
    /// <param name="prefix">The start of the cache's keys in the store.</param>
    /// <param name="timeProvider">The clock for absolute expiration; null for the system clock.</param>
    public KeyValueCache(IKeyValueStore store, string prefix = DefaultPrefix, TimeProvider? timeProvider = null)
        : this(prefix, HelperSources.Of(PartitionedStore.Of(store)), timeProvider)
    {
    }

    internal KeyValueCache(string prefix, HelperSource<PartitionedStore> store, TimeProvider? timeProvider)
    {
        ArgumentNullException.ThrowIfNull(prefix);
        (_store, _prefix, _time) = (store, prefix, timeProvider ?? TimeProvider.System);
    }

    private long Now => _time.GetUtcNow().UtcTicks;

    /// <inheritdoc/>
    public byte[]? Get(string key) => GetAsync(key).GetAwaiter().GetResult();

    /// <inheritdoc/>
    public Task<byte[]?> GetAsync(string key, CancellationToken token = default) =>
        _store.CallAsync(store => ReadAsync(store.PartitionFor(KeyOf(key)), KeyOf(key), token), token);

    /// <inheritdoc/>
    public void Set(string key, byte[] value, DistributedCacheEntryOptions options) =>
        SetAsync(key, value, options).GetAwaiter().GetResult();

    /// <inheritdoc/>
    /// <exception cref="ArgumentOutOfRangeException">The absolute expiration is not in the future.</exception>
    public Task SetAsync(
        string key, byte[] value, DistributedCacheEntryOptions options, CancellationToken token = default)
    {
        ArgumentNullException.ThrowIfNull(value);
        ArgumentNullException.ThrowIfNull(options);
        long now = Now;
        long lifetime =
            options.AbsoluteExpirationRelativeToNow?.Ticks ?? options.AbsoluteExpiration?.UtcTicks - now ?? Never;
        if (lifetime <= 0)
        {
            throw new ArgumentOutOfRangeException(
                nameof(options), options.AbsoluteExpiration, "AbsoluteExpiration has passed. Use a future time.");
        }

        long idle = Math.Min(lifetime, options.SlidingExpiration?.Ticks ?? Never);
        byte[] entry = new byte[HeaderBytes + value.Length];
        (entry[0], entry[1]) = (Version, (byte)(idle < lifetime ? 1 : 0));
        BinaryPrimitives.WriteInt64LittleEndian(entry.AsSpan(DeadlineOffset), now + Math.Min(lifetime, Never - now));
        value.CopyTo(entry, HeaderBytes);
        TimeSpan? ttl = idle == Never
            ? null
            : TimeSpan.FromSeconds(Math.Min(Math.Ceiling(new TimeSpan(idle).TotalSeconds), 365 * 86_400));
        string stored = KeyOf(key);
        return _store.CallAsync(store => store.PutAsync(stored, entry, ttl, cancellationToken: token), token);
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

    private async Task<byte[]?> ReadAsync(IKeyValueStore store, string key, CancellationToken token)
    {
        bool isCopy = false;
        KeyValueReadResult entry = await StandbyReads.ReadAsync(async level =>
        {
            isCopy = level != ReadConsistency.Linearizable;
            return await store.GetAsync(key, level, token).ConfigureAwait(false);
        }).ConfigureAwait(false);
        if (entry.Value.Span is not ([Version, var isSliding, ..] and { Length: >= HeaderBytes })
            || BinaryPrimitives.ReadInt64LittleEndian(entry.Value.Span[DeadlineOffset..]) <= Now)
        {
            return null;
        }

        // The lease ends with this value, so renewing it cannot extend or restore a replaced entry.
        if (isSliding == 1 && entry.LeaseId != 0 && !isCopy)
        {
            await store.KeepAliveAsync(entry.LeaseId, token).ConfigureAwait(false);
        }

        return entry.Value[HeaderBytes..].ToArray();
    }

    private string KeyOf(string key) => _prefix + (key ?? throw new ArgumentNullException(nameof(key)));
}
