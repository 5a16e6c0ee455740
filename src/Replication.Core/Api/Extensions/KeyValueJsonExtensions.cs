using System.Diagnostics.CodeAnalysis;
using System.Text;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using Replication.Values;
using static Replication.ValueFormats;

namespace Replication;

/// <summary>JSON values under string keys. The default options are <see cref="JsonSerializerOptions.Web"/>.</summary>
/// <remarks>Reads throw <see cref="JsonException"/> for a value that does not match the type. Use a nullable type, such
/// as <c>int?</c>, to tell an absent key from a default value. The default options also store public fields.
/// An update keeps the members that its type does not know. A write that does not read back equal
/// throws <see cref="NotSupportedException"/>.
/// Enumerations and watches skip the library's <c>_locks/</c>, <c>_elections/</c>, <c>_queues/</c>,
/// <c>_seeded/</c>, <c>_outbox/</c>, <c>_handled/</c> and <c>_cache/</c> keys, unless the prefix starts with one of
/// these.</remarks>
public static class KeyValueJsonExtensions
{
    /// <summary>Sets a key to a JSON value.</summary>
    /// <exception cref="WriteFailedException">The write was rejected, or its outcome is unknown.</exception>
    [RequiresUnreferencedCode(UsesReflection), RequiresDynamicCode(UsesReflection)]
    public static Task PutJsonAsync<T>(
        this IKeyValueStore store, string key, T value, CancellationToken cancellationToken = default) =>
        store.PutJsonAsync(key, value, Json<T>(), cancellationToken);

    /// <summary>Sets a key to a JSON value, with custom or source-generated metadata.</summary>
    /// <exception cref="WriteFailedException">The write was rejected, or its outcome is unknown.</exception>
    public static Task PutJsonAsync<T>(
        this IKeyValueStore store, string key, T value, JsonTypeInfo<T> typeInfo,
        CancellationToken cancellationToken = default) =>
        store.PutBytesAsync(key, Write(value, typeInfo), cancellationToken);

    /// <summary>Sets a key to a JSON value with a time to live, from 1 s to 365 days.</summary>
    /// <exception cref="WriteFailedException">The write was rejected, or its outcome is unknown.</exception>
    [RequiresUnreferencedCode(UsesReflection), RequiresDynamicCode(UsesReflection)]
    public static Task PutJsonAsync<T>(
        this IKeyValueStore store, string key, T value, TimeSpan ttl, CancellationToken cancellationToken = default) =>
        store.PutJsonAsync(key, value, Json<T>(), ttl, cancellationToken);

    /// <summary>Sets a key to a JSON value with the given metadata and a time to live.</summary>
    /// <exception cref="WriteFailedException">The write was rejected, or its outcome is unknown.</exception>
    public static Task PutJsonAsync<T>(
        this IKeyValueStore store, string key, T value, JsonTypeInfo<T> typeInfo, TimeSpan ttl,
        CancellationToken cancellationToken = default) =>
        store.PutBytesAsync(key, Write(value, typeInfo), ttl, cancellationToken);

    /// <inheritdoc cref="KeyValueTransactionExtensions.UpdateAsync"/>
    [RequiresUnreferencedCode(UsesReflection), RequiresDynamicCode(UsesReflection)]
    public static Task<T?> UpdateJsonAsync<T>(
        this IKeyValueStore store, string key, Func<T?, T?> update, CancellationToken cancellationToken = default) =>
        store.UpdateJsonAsync(key, update, Json<T>(), cancellationToken);

    /// <inheritdoc cref="KeyValueTransactionExtensions.UpdateAsync"/>
    public static Task<T?> UpdateJsonAsync<T>(
        this IKeyValueStore store, string key, Func<T?, T?> update, JsonTypeInfo<T> typeInfo,
        CancellationToken cancellationToken = default)
    {
        JsonContract contract = JsonContract.Of(typeInfo);
        return store.UpdateEncodedAsync(key, update, Apply, cancellationToken);

        (T?, byte[]?) Apply(ReadOnlyMemory<byte>? stored)
        {
            T? old = stored is null ? default : Parse(key, stored.Value, typeInfo);
            UnknownMembers? unknown = old is null || stored is null ? null : contract.FindUnknown(stored.Value, old);
            if (update(old) is not { } value)
            {
                return default;
            }

            if (stored is not null)
            {
                contract.CheckReadsBack(stored.Value);
            }

            return (value, contract.Keep(unknown, contract.Write(value, ValueUse.Item), value, key));
        }
    }

    /// <summary>Reads a JSON value at the default level. Returns the default if the key is absent.</summary>
    [RequiresUnreferencedCode(UsesReflection), RequiresDynamicCode(UsesReflection)]
    public static Task<T?> GetJsonAsync<T>(
        this IKeyValueReader reader, string key, CancellationToken cancellationToken = default) =>
        reader.GetJsonAsync<T>(key, consistency: default, cancellationToken);

    /// <summary>Reads a JSON value at a consistency level. Returns the default if the key is absent.</summary>
    [RequiresUnreferencedCode(UsesReflection), RequiresDynamicCode(UsesReflection)]
    public static Task<T?> GetJsonAsync<T>(
        this IKeyValueReader reader, string key, ReadConsistency consistency,
        CancellationToken cancellationToken = default) =>
        reader.GetJsonAsync(key, Json<T>(), consistency, cancellationToken);

    /// <summary>Reads a JSON value with the given metadata. Returns the default if the key is absent.</summary>
    public static Task<T?> GetJsonAsync<T>(
        this IKeyValueReader reader, string key, JsonTypeInfo<T> typeInfo, ReadConsistency consistency = default,
        CancellationToken cancellationToken = default) =>
        reader.GetDecodedAsync(
            key, value => Parse(key, value, typeInfo), consistency, cancellationToken);

    /// <summary>Enumerates the keys that start with a prefix, with their JSON values.</summary>
    /// <remarks>All keys come from one revision, if the store has revisions.</remarks>
    [RequiresUnreferencedCode(UsesReflection), RequiresDynamicCode(UsesReflection)]
    public static IAsyncEnumerable<KeyValuePair<string, T?>> EnumerateJsonAsync<T>(
        this IKeyValueReader reader, string prefix = "", ReadConsistency consistency = default,
        CancellationToken cancellationToken = default) =>
        reader.EnumerateAsync(prefix, consistency, cancellationToken)
            .Where(item => !LibraryKeys.IsHidden(item, prefix))
            .Select(item => KeyValuePair.Create(Decode(item.Key), Parse(Decode(item.Key), item.Value, Json<T>())));

    /// <summary>Streams the JSON changes of the keys that start with a prefix.</summary>
    /// <inheritdoc cref="KeyValueRangeExtensions.WatchKeyAsync"/>
    [RequiresUnreferencedCode(UsesReflection), RequiresDynamicCode(UsesReflection)]
    public static IAsyncEnumerable<JsonChange<T>> WatchPrefixJsonAsync<T>(
        this IKeyValueHistory store, string prefix,
        long fromRevision = 0, CancellationToken cancellationToken = default) =>
        store.WatchPrefixJsonAsync(prefix, Json<T>(), fromRevision, cancellationToken);

    /// <summary>Streams the JSON changes of the keys that start with a prefix, with the given metadata.</summary>
    /// <inheritdoc cref="KeyValueRangeExtensions.WatchKeyAsync"/>
    public static IAsyncEnumerable<JsonChange<T>> WatchPrefixJsonAsync<T>(
        this IKeyValueHistory store, string prefix, JsonTypeInfo<T> typeInfo,
        long fromRevision = 0, CancellationToken cancellationToken = default) =>
        store.WatchPrefixAsync(prefix, fromRevision, cancellationToken)
            // A deletion has no value, so a watch goes by the key alone.
            .Where(change => !LibraryKeys.IsHidden(change.Item with { Value = default }, prefix))
            .Select(change => Parse(change, typeInfo));

    /// <summary>Streams the JSON changes of a key.</summary>
    /// <inheritdoc cref="KeyValueRangeExtensions.WatchKeyAsync"/>
    [RequiresUnreferencedCode(UsesReflection), RequiresDynamicCode(UsesReflection)]
    public static IAsyncEnumerable<JsonChange<T>> WatchKeyJsonAsync<T>(
        this IKeyValueHistory store, string key,
        long fromRevision = 0, CancellationToken cancellationToken = default) =>
        store.WatchKeyJsonAsync(key, Json<T>(), fromRevision, cancellationToken);

    /// <summary>Streams the JSON changes of a key, with the given metadata.</summary>
    /// <inheritdoc cref="KeyValueRangeExtensions.WatchKeyAsync"/>
    public static IAsyncEnumerable<JsonChange<T>> WatchKeyJsonAsync<T>(
        this IKeyValueHistory store, string key, JsonTypeInfo<T> typeInfo,
        long fromRevision = 0, CancellationToken cancellationToken = default) =>
        store.WatchKeyAsync(key, fromRevision, cancellationToken).Select(change => Parse(change, typeInfo));

    /// <summary>Adds a put of a JSON value that runs if all conditions hold.</summary>
    [RequiresUnreferencedCode(UsesReflection), RequiresDynamicCode(UsesReflection)]
    public static KeyValueTransaction ThenPutJson<T>(
        this KeyValueTransaction transaction, string key, T value,
        TimeSpan? ttl = null, long leaseId = 0) =>
        transaction.ThenPutJson(key, value, Json<T>(), ttl, leaseId);

    /// <summary>Adds a put of a JSON value that runs if all conditions hold, with the given metadata.</summary>
    public static KeyValueTransaction ThenPutJson<T>(
        this KeyValueTransaction transaction, string key, T value, JsonTypeInfo<T> typeInfo,
        TimeSpan? ttl = null, long leaseId = 0) =>
        (transaction ?? throw new ArgumentNullException(nameof(transaction)))
            .Then(TxnOperation.Put(key, Write(value, typeInfo), ttl, leaseId));

    /// <summary>Adds a put of a JSON value that runs if a condition fails.</summary>
    [RequiresUnreferencedCode(UsesReflection), RequiresDynamicCode(UsesReflection)]
    public static KeyValueTransaction ElsePutJson<T>(
        this KeyValueTransaction transaction, string key, T value,
        TimeSpan? ttl = null, long leaseId = 0) =>
        transaction.ElsePutJson(key, value, Json<T>(), ttl, leaseId);

    /// <summary>Adds a put of a JSON value that runs if a condition fails, with the given metadata.</summary>
    public static KeyValueTransaction ElsePutJson<T>(
        this KeyValueTransaction transaction, string key, T value, JsonTypeInfo<T> typeInfo,
        TimeSpan? ttl = null, long leaseId = 0) =>
        (transaction ?? throw new ArgumentNullException(nameof(transaction)))
            .Else(TxnOperation.Put(key, Write(value, typeInfo), ttl, leaseId));

    /// <summary>Decodes the value as JSON.</summary>
    [RequiresUnreferencedCode(UsesReflection), RequiresDynamicCode(UsesReflection)]
    public static T? ValueAsJson<T>(this KeyValueItem item) =>
        item.ValueAsJson(Json<T>());

    /// <summary>Decodes the value as JSON, with the given metadata.</summary>
    public static T? ValueAsJson<T>(this KeyValueItem item, JsonTypeInfo<T> typeInfo) =>
        Parse(Encoding.UTF8.GetString(item.Key.Span), item.Value, typeInfo);

    /// <summary>Decodes the value as JSON.</summary>
    /// <returns>The default if the key is absent.</returns>
    [RequiresUnreferencedCode(UsesReflection), RequiresDynamicCode(UsesReflection)]
    public static T? ValueAsJson<T>(this KeyValueReadResult result) =>
        result.ValueAsJson(Json<T>());

    /// <summary>Decodes the value as JSON, with the given metadata.</summary>
    /// <returns>The default if the key is absent.</returns>
    public static T? ValueAsJson<T>(this KeyValueReadResult result, JsonTypeInfo<T> typeInfo) =>
        result.Found ? JsonContract.Of(typeInfo).Read<T>(result.Value) : default;

    private static JsonChange<T> Parse<T>(KeyValueChange change, JsonTypeInfo<T> typeInfo) => new()
    {
        Key = Decode(change.Item.Key),
        Value = change.IsDelete ? default : change.Item.ValueAsJson(typeInfo),
        IsDelete = change.IsDelete,
        Revision = change.Revision,
    };

    private static T? Parse<T>(string key, ReadOnlyMemory<byte> value, JsonTypeInfo<T> typeInfo) =>
        JsonContract.Of(typeInfo).Read<T>(value, "key", key);

    private static byte[] Write<T>(T value, JsonTypeInfo<T> typeInfo) =>
        JsonContract.Of(typeInfo).Write(value, ValueUse.Value);
}
