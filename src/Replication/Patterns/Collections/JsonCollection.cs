using System.Diagnostics.CodeAnalysis;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using Microsoft.Extensions.Logging;
using Replication.Kv;
using Replication.Partitioning;
using Replication.Patterns.Collections;
using static Replication.ValueFormats;

namespace Replication;

/// <summary>The items under one prefix of a store, in the JSON of <see cref="KeyValueJsonExtensions"/>. Thread-safe.
/// </summary>
/// <remarks>A conflict is a result. A write that is rejected, or whose outcome is unknown, throws
/// <see cref="WriteFailedException"/>. An invalid id, ETag or token, or a value beyond the store's limits, throws
/// <see cref="ArgumentException"/> before any effect. So does a write that would lose a member, with
/// <see cref="NotSupportedException"/>. Canceling a write does not undo it.</remarks>
/// <typeparam name="T">The type of the values, which are never null.</typeparam>
[SuppressMessage("Naming", "CA1711", Justification = "A collection in the sense of a document database.")]
public sealed class JsonCollection<T>
{
    private readonly CollectionKeys _keys;
    private readonly ItemCodec<T> _codec;

    /// <summary>Creates a handle, without calling the store.</summary>
    /// <param name="store">The store. Its default read level and durability apply.</param>
    /// <param name="prefix">The start of the keys, such as <c>orders/</c>. No other data may start with it.</param>
    [RequiresUnreferencedCode(UsesReflection), RequiresDynamicCode(UsesReflection)]
    public JsonCollection(IKeyValueStore store, string prefix)
        : this(store, prefix, Json<T>())
    {
    }

    /// <summary>Creates a handle with custom or source-generated metadata.</summary>
    public JsonCollection(IKeyValueStore store, string prefix, JsonTypeInfo<T> typeInfo)
        : this(CollectionKeys.Of(store, prefix), new ItemCodec<T>(typeInfo))
    {
    }

    /// <inheritdoc cref="JsonCollection{T}(IKeyValueStore, string)"/>
    [RequiresUnreferencedCode(UsesReflection), RequiresDynamicCode(UsesReflection)]
    public JsonCollection(PartitionedStore store, string prefix)
        : this(store, prefix, Json<T>())
    {
    }

    /// <summary>Creates a handle with custom or source-generated metadata.</summary>
    public JsonCollection(PartitionedStore store, string prefix, JsonTypeInfo<T> typeInfo)
        : this(CollectionKeys.Of(store, prefix), new ItemCodec<T>(typeInfo))
    {
    }

    /// <summary>Creates a handle with options.</summary>
    public JsonCollection(IKeyValueStore store, string prefix, JsonCollectionOptions options)
        : this(CollectionKeys.Of(store, prefix), ItemCodec<T>.Of(options))
    {
    }

    /// <summary>Creates a handle with options.</summary>
    public JsonCollection(PartitionedStore store, string prefix, JsonCollectionOptions options)
        : this(CollectionKeys.Of(store, prefix), ItemCodec<T>.Of(options))
    {
    }

    internal JsonCollection(CollectionKeys keys, ItemCodec<T> codec) => (_keys, _codec) = (keys, codec);

    /// <summary>Gets the log that receives the events of writes; null if writes have no events.</summary>
    public IReplicatedLog? Outbox { get; init; }

    internal CollectionKeys Keys => _keys;

    /// <summary>Reads an item. Returns null if there is none.</summary>
    /// <exception cref="JsonException">The stored value does not match the type.</exception>
    public async Task<JsonItem<T>?> GetAsync(string id, CancellationToken cancellationToken = default)
    {
        byte[] key = _keys.KeyOf(id);
        PartitionedStore store = await _keys.OpenAsync(cancellationToken).ConfigureAwait(false);
        KeyValueReadResult read = await store.GetAsync(key, default, cancellationToken).ConfigureAwait(false);
        return read.Found ? ItemOf(new() { Key = key, Value = read.Value, ModRevision = read.ModRevision }) : null;
    }

    /// <summary>Adds an item, unless its id exists.</summary>
    public Task<JsonWriteResult<T>> AddAsync(string id, T value, CancellationToken cancellationToken = default) =>
        AddAsync(id, value, [], cancellationToken);

    /// <summary>Adds an item and events atomically, unless its id exists.</summary>
    public async Task<JsonWriteResult<T>> AddAsync(
        string id, T value, IEnumerable<OutboxEvent> events, CancellationToken cancellationToken = default)
    {
        byte[] key = _keys.KeyOf(id);
        ItemWrite write = WriteOf(key, _codec.Write(value), events);
        ItemWriter writer = await WriterOfAsync(key, cancellationToken).ConfigureAwait(false);
        return ResultOf(id, value, await writer.AddAsync(write, cancellationToken).ConfigureAwait(false));
    }

    /// <summary>Replaces an item if it has an ETag. The key keeps its lease or time to live.</summary>
    /// <param name="id">The item's id.</param>
    /// <param name="value">The new value.</param>
    /// <param name="etag">As in <c>If-Match</c>: an ETag, several with commas, or <c>*</c> for any version.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    public Task<JsonWriteResult<T>> ReplaceAsync(
        string id, T value, string etag, CancellationToken cancellationToken = default) =>
        ReplaceAsync(id, value, etag, [], cancellationToken);

    /// <summary>Replaces an item and adds events atomically, if it has an ETag.</summary>
    public async Task<JsonWriteResult<T>> ReplaceAsync(
        string id, T value, string etag, IEnumerable<OutboxEvent> events,
        CancellationToken cancellationToken = default)
    {
        byte[] json = _codec.Write(value);
        return ResultOf(id, value, await ChangeAsync(
            id, current => _codec.Replace(current, value, json, wasRead: etag.Trim() != "*"), etag, events,
            cancellationToken).ConfigureAwait(false));
    }

    /// <summary>Deletes an item if it has an ETag; <c>*</c> matches any version.</summary>
    public Task<JsonWriteResult<T>> DeleteAsync(
        string id, string etag, CancellationToken cancellationToken = default) =>
        DeleteAsync(id, etag, [], cancellationToken);

    /// <summary>Deletes an item and adds events atomically, if it has an ETag.</summary>
    public async Task<JsonWriteResult<T>> DeleteAsync(
        string id, string etag, IEnumerable<OutboxEvent> events, CancellationToken cancellationToken = default) =>
        new() { Status = (await ChangeAsync(id, null, etag, events, cancellationToken).ConfigureAwait(false)).Status };

    /// <summary>Replaces an existing item with a function of its value, and keeps the members that the type does not
    /// know.</summary>
    /// <exception cref="InvalidOperationException">An array's element has unknown members, and the new value does not
    /// tell whether it was changed or replaced.</exception>
    /// <remarks>The function runs again after each conflict, so it must have no side effects. If it throws, nothing is
    /// written.</remarks>
    public Task<JsonWriteResult<T>> UpdateAsync(
        string id, Func<T, T> update, CancellationToken cancellationToken = default) =>
        UpdateAsync(id, update, _ => [], cancellationToken);

    /// <summary>Replaces an existing item with a function of its value, and atomically adds the events that a second
    /// function gives for the new value. Both run again after each conflict.</summary>
    public async Task<JsonWriteResult<T>> UpdateAsync(
        string id, Func<T, T> update, Func<T, IEnumerable<OutboxEvent>> events,
        CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(update);
        ArgumentNullException.ThrowIfNull(events);
        byte[] key = _keys.KeyOf(id);
        T value = default!;
        ItemWriter writer = await WriterOfAsync(key, cancellationToken).ConfigureAwait(false);
        ItemOutcome outcome = await writer.ChangeAsync(Apply, cancellationToken).ConfigureAwait(false);
        return ResultOf(id, value, outcome);

        ItemWrite Apply(KeyValueItem current)
        {
            (value, byte[] json) = _codec.Update(current, update);
            return WriteOf(key, json, events(value));
        }
    }

    /// <summary>Reads a page of the current items. An item that exists throughout a listing appears once.</summary>
    /// <param name="pageSize">The most items, from 1 to 10,000. A page also ends at about 3 MiB.</param>
    /// <param name="continuationToken">That of the previous page; null or empty for the first.</param>
    /// <param name="cancellationToken">Cancels the read.</param>
    public async Task<JsonPage<T>> GetPageAsync(
        int pageSize = 100, string? continuationToken = null, CancellationToken cancellationToken = default)
    {
        (IReadOnlyList<KeyValueItem> items, string? next) = await new CollectionReader(_keys)
            .ReadPageAsync(pageSize, continuationToken, cancellationToken).ConfigureAwait(false);
        (List<JsonItem<T>> read, List<UnreadableItem> unreadable) = ReadEach(items, ItemOf, item => item);
        return new() { Items = read, Unreadable = unreadable, ContinuationToken = next };
    }

    /// <summary>Streams changes without gaps or duplicates, in order within each partition, until canceled.</summary>
    /// <remarks>The first batch is empty and confirms the start. After it, the watch waits out any outage.</remarks>
    /// <param name="continuationToken">That of the last batch handled; null or empty to start now.</param>
    /// <param name="cancellationToken">Ends the watch.</param>
    /// <exception cref="KeyValueStoreException">The history after the token was compacted or lost.</exception>
    public IAsyncEnumerable<JsonChangeBatch<T>> WatchAsync(
        string? continuationToken = null, CancellationToken cancellationToken = default) =>
        new CollectionReader(_keys).WatchAsync(continuationToken, cancellationToken).Select(batch =>
        {
            (List<JsonChange<T>> read, List<UnreadableItem> unreadable) =
                ReadEach(batch.Changes, ChangeOf, change => change.Item with { ModRevision = change.Revision });
            return new JsonChangeBatch<T> { Changes = read, Unreadable = unreadable, ContinuationToken = batch.Token };
        });

    /// <summary>Moves the store's events for <see cref="Outbox"/> to that log, until canceled. <c>AddJsonCollection</c>
    /// hosts this for you. Relays that overlap are safe, but repeat events.</summary>
    /// <param name="logger">Receives the failures, after which the relay tries again.</param>
    /// <param name="cancellationToken">Stops the relay.</param>
    public async Task RunOutboxRelayAsync(ILogger? logger = null, CancellationToken cancellationToken = default)
    {
        using OutboxRelay relay = new(RequireOutbox(), logger);
        PartitionedStore store = await _keys.OpenAsync(cancellationToken).ConfigureAwait(false);
        await relay.RunAsync(store, cancellationToken).ConfigureAwait(false);
    }

    private static JsonWriteResult<T> ResultOf(string id, T value, ItemOutcome outcome) => new()
    {
        Status = outcome.Status,
        Item = outcome.ETag is null ? null : new() { Id = id, Value = value, ETag = outcome.ETag },
    };

    private async Task<ItemOutcome> ChangeAsync(
        string id, Func<KeyValueItem, byte[]>? replace, string etag, IEnumerable<OutboxEvent> events,
        CancellationToken token)
    {
        byte[] key = _keys.KeyOf(id);
        Predicate<KeyValueItem> matches = ETags.Parse(etag);
        ItemWrite write = WriteOf(key, null, events);
        ItemWriter writer = await WriterOfAsync(key, token).ConfigureAwait(false);
        return await writer.ChangeAsync(
            current => matches(current) ? write with { Value = replace?.Invoke(current) } : null, token)
            .ConfigureAwait(false);
    }

    private async ValueTask<ItemWriter> WriterOfAsync(byte[] key, CancellationToken token) =>
        new((await _keys.OpenAsync(token).ConfigureAwait(false)).PartitionFor(key), key);

    private ItemWrite WriteOf(byte[] key, byte[]? value, IEnumerable<OutboxEvent> events)
    {
        ArgumentNullException.ThrowIfNull(events);
        byte[][] rows = [.. events.Select(each => OutboxRows.Encode(each, Decode(key)))];
        return new(value, rows.Length == 0 ? null : RequireOutbox().Name, rows);
    }

    private IReplicatedLog RequireOutbox() => Outbox ?? throw new InvalidOperationException(
        $"Collection '{_keys.Prefix}' has no log for events. Pass outbox: to AddJsonCollection, or set Outbox.");

    private (List<TResult> Read, List<UnreadableItem> Unreadable) ReadEach<TSource, TResult>(
        IReadOnlyList<TSource> sources, Func<TSource, TResult> read, Func<TSource, KeyValueItem> itemOf)
    {
        (List<TResult> results, List<UnreadableItem> unreadable) = (new(sources.Count), []);
        foreach (TSource source in sources)
        {
            try
            {
                results.Add(read(source));
            }
            catch (JsonException error) when (!_codec.Options.SkipUnreadableItems)
            {
                throw new JsonException(
                    $"{error.Message} To read past such items, set JsonCollectionOptions.SkipUnreadableItems.",
                    error.Path, error.LineNumber, error.BytePositionInLine, error.InnerException);
            }
            catch (JsonException error)
            {
                KeyValueItem item = itemOf(source);
                unreadable.Add(new()
                {
                    Id = _keys.DisplayIdOf(item.Key),
                    Key = item.Key,
                    ETag = ETags.Of(item),
                    Revision = item.ModRevision,
                    Error = error.Message,
                });
            }
        }

        return (results, unreadable);
    }

    private JsonItem<T> ItemOf(KeyValueItem item) =>
        new() { Id = _keys.IdOf(item.Key), Value = _codec.Read(item), ETag = ETags.Of(item) };

    private JsonChange<T> ChangeOf(KeyValueChange change) => new()
    {
        Key = _keys.IdOf(change.Item.Key),
        Value = change.IsDelete ? default : _codec.Read(change.Item),
        ETag = change.IsDelete ? null : ETags.Of(change.Item),
        IsDelete = change.IsDelete,
        Revision = change.Revision,
    };
}
