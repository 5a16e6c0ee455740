using System.Diagnostics.CodeAnalysis;
using System.Text.Json.Serialization.Metadata;
using Replication.Patterns.Partitioning;
using static Replication.ValueFormats;

namespace Replication;

/// <summary>The common helpers of a store, for a partitioned store. A failed write throws
/// <see cref="WriteFailedException"/>. For the other helpers, use <see cref="PartitionedStore.PartitionFor"/>.
/// </summary>
public static class PartitionedStoreExtensions
{
    /// <summary>Sets a key, with a time to live, a lease of its partition or a durability level.</summary>
    public static Task<TransactionResult> PutAsync(
        this PartitionedStore store, string key, StoreBytes value, TimeSpan? ttl = null, long leaseId = 0,
        WriteDurability durability = default, CancellationToken cancellationToken = default) =>
        Checked(store).PartitionFor(key).PutAsync(key, value, ttl, leaseId, durability, cancellationToken);

    /// <summary>Sets a key to bytes.</summary>
    public static Task PutBytesAsync(
        this PartitionedStore store, string key, ReadOnlyMemory<byte> value,
        CancellationToken cancellationToken = default) =>
        Checked(store).PartitionFor(key).PutBytesAsync(key, value, cancellationToken);

    /// <summary>Sets a key to UTF-8 text.</summary>
    public static Task PutStringAsync(
        this PartitionedStore store, string key, string value, CancellationToken cancellationToken = default) =>
        Checked(store).PartitionFor(key).PutStringAsync(key, value, cancellationToken);

    /// <summary>Sets a key to UTF-8 text that expires.</summary>
    public static Task PutStringAsync(
        this PartitionedStore store, string key, string value, TimeSpan ttl,
        CancellationToken cancellationToken = default) =>
        Checked(store).PartitionFor(key).PutStringAsync(key, value, ttl, cancellationToken);

    /// <summary>Sets a key to JSON.</summary>
    [RequiresUnreferencedCode(UsesReflection), RequiresDynamicCode(UsesReflection)]
    public static Task PutJsonAsync<T>(
        this PartitionedStore store, string key, T value, CancellationToken cancellationToken = default) =>
        Checked(store).PartitionFor(key).PutJsonAsync(key, value, cancellationToken);

    /// <summary>Sets a key to JSON that expires.</summary>
    [RequiresUnreferencedCode(UsesReflection), RequiresDynamicCode(UsesReflection)]
    public static Task PutJsonAsync<T>(
        this PartitionedStore store, string key, T value, TimeSpan ttl,
        CancellationToken cancellationToken = default) =>
        Checked(store).PartitionFor(key).PutJsonAsync(key, value, ttl, cancellationToken);

    /// <summary>Sets a key to JSON, without reflection.</summary>
    public static Task PutJsonAsync<T>(
        this PartitionedStore store, string key, T value, JsonTypeInfo<T> typeInfo,
        CancellationToken cancellationToken = default) =>
        Checked(store).PartitionFor(key).PutJsonAsync(key, value, typeInfo, cancellationToken);

    /// <summary>Removes a key, and returns whether it existed.</summary>
    public static Task<bool> DeleteAsync(
        this PartitionedStore store, string key, CancellationToken cancellationToken = default) =>
        Checked(store).PartitionFor(key).DeleteAsync(key, cancellationToken);

    /// <summary>Reads bytes; null if the key is absent.</summary>
    public static Task<byte[]?> GetBytesAsync(
        this PartitionedStore store, string key, CancellationToken cancellationToken = default) =>
        Checked(store).PartitionFor(key).GetBytesAsync(key, cancellationToken);

    /// <summary>Reads bytes at a level; null if the key is absent.</summary>
    public static Task<byte[]?> GetBytesAsync(
        this PartitionedStore store, string key, ReadConsistency consistency,
        CancellationToken cancellationToken = default) =>
        Checked(store).PartitionFor(key).GetBytesAsync(key, consistency, cancellationToken);

    /// <summary>Reads UTF-8 text; null if the key is absent.</summary>
    public static Task<string?> GetStringAsync(
        this PartitionedStore store, string key, CancellationToken cancellationToken = default) =>
        Checked(store).PartitionFor(key).GetStringAsync(key, cancellationToken);

    /// <summary>Reads UTF-8 text at a level; null if the key is absent.</summary>
    public static Task<string?> GetStringAsync(
        this PartitionedStore store, string key, ReadConsistency consistency,
        CancellationToken cancellationToken = default) =>
        Checked(store).PartitionFor(key).GetStringAsync(key, consistency, cancellationToken);

    /// <summary>Reads JSON; the default if the key is absent.</summary>
    [RequiresUnreferencedCode(UsesReflection), RequiresDynamicCode(UsesReflection)]
    public static Task<T?> GetJsonAsync<T>(
        this PartitionedStore store, string key, CancellationToken cancellationToken = default) =>
        Checked(store).PartitionFor(key).GetJsonAsync<T>(key, cancellationToken);

    /// <summary>Reads JSON at a level; the default if the key is absent.</summary>
    [RequiresUnreferencedCode(UsesReflection), RequiresDynamicCode(UsesReflection)]
    public static Task<T?> GetJsonAsync<T>(
        this PartitionedStore store, string key, ReadConsistency consistency,
        CancellationToken cancellationToken = default) =>
        Checked(store).PartitionFor(key).GetJsonAsync<T>(key, consistency, cancellationToken);

    /// <summary>Reads JSON without reflection; the default if the key is absent.</summary>
    public static Task<T?> GetJsonAsync<T>(
        this PartitionedStore store, string key, JsonTypeInfo<T> typeInfo, ReadConsistency consistency = default,
        CancellationToken cancellationToken = default) =>
        Checked(store).PartitionFor(key).GetJsonAsync(key, typeInfo, consistency, cancellationToken);

    /// <summary>Adds to a number atomically, and returns the sum.</summary>
    public static Task<long> IncrementAsync(
        this PartitionedStore store, string key, long delta = 1, TimeSpan? ttl = null,
        CancellationToken cancellationToken = default) =>
        Checked(store).PartitionFor(key).IncrementAsync(key, delta, ttl, cancellationToken);

    /// <summary>Changes text atomically. The function may run several times, and null means absent.</summary>
    public static Task<string?> UpdateStringAsync(
        this PartitionedStore store, string key, Func<string?, string?> update,
        CancellationToken cancellationToken = default) =>
        Checked(store).PartitionFor(key).UpdateStringAsync(key, update, cancellationToken);

    /// <summary>Changes JSON atomically. The function may run several times, and null means absent.</summary>
    [RequiresUnreferencedCode(UsesReflection), RequiresDynamicCode(UsesReflection)]
    public static Task<T?> UpdateJsonAsync<T>(
        this PartitionedStore store, string key, Func<T?, T?> update, CancellationToken cancellationToken = default) =>
        Checked(store).PartitionFor(key).UpdateJsonAsync(key, update, cancellationToken);

    /// <summary>Changes JSON atomically, without reflection.</summary>
    public static Task<T?> UpdateJsonAsync<T>(
        this PartitionedStore store, string key, Func<T?, T?> update, JsonTypeInfo<T> typeInfo,
        CancellationToken cancellationToken = default) =>
        Checked(store).PartitionFor(key).UpdateJsonAsync(key, update, typeInfo, cancellationToken);

    /// <summary>Waits for a lock, which is kept in the partition of its name.</summary>
    public static Task<LockHandle> AcquireLockAsync(
        this PartitionedStore store, string name, TimeSpan? ttl = null,
        CancellationToken cancellationToken = default) =>
        Checked(store).PartitionFor(name).AcquireLockAsync(name, ttl, cancellationToken);

    /// <summary>Acquires a lock in the partition of its name; null if it stays busy.</summary>
    public static Task<LockHandle?> TryAcquireLockAsync(
        this PartitionedStore store, string name, TimeSpan timeout = default, TimeSpan? ttl = null,
        CancellationToken cancellationToken = default) =>
        Checked(store).PartitionFor(name).TryAcquireLockAsync(name, timeout, ttl, cancellationToken);

    /// <summary>Lists the keys with a prefix in order. Each partition is read at one revision of its own.</summary>
    public static IAsyncEnumerable<KeyValueItem> EnumerateAsync(
        this PartitionedStore store, string prefix = "", ReadConsistency consistency = default,
        CancellationToken cancellationToken = default) =>
        Checked(store).EnumerateAsync(new RangeQuery(KeyRange.Prefix(prefix)), consistency, cancellationToken);

    /// <summary>Counts the keys with a prefix.</summary>
    public static Task<long> CountAsync(
        this PartitionedStore store, string prefix = "", ReadConsistency consistency = default,
        CancellationToken cancellationToken = default) =>
        Checked(store).CountAsync(KeyRange.Prefix(prefix), consistency, cancellationToken);

    /// <summary>Deletes a range, and returns the number of keys. It is not atomic; repeat it after a failure.</summary>
    public static async Task<long> DeleteInStepsAsync(
        this PartitionedStore store, KeyRange range, CancellationToken cancellationToken = default) =>
        (await PartitionCalls.EachAsync<int, long>(
            Checked(store).PartitionsOf(range),
            (index, stop) => new(store.Partitions[index].DeleteInStepsAsync(range, stop)), cancellationToken)
            .ConfigureAwait(false)).Sum();

    private static PartitionedStore Checked(PartitionedStore store) =>
        store ?? throw new ArgumentNullException(nameof(store));
}
