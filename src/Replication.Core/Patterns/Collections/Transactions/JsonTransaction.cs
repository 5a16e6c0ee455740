using Replication.Api.Optimistic;
using Replication.Patterns.Collections;
using Replication.Patterns.Queues;

namespace Replication;

/// <summary>One run of a transaction's function. It reads one state of a store, and collects writes to its
/// collections. Thread-safe, and valid until the function returns.</summary>
/// <remarks>Each method throws <see cref="ArgumentException"/> for an item of another store or partition. If a write
/// finds its item present or absent against its expectation, the transaction's result says so and nothing is written.
/// </remarks>
public sealed class JsonTransaction
{
    private readonly Lock _gate;
    private readonly TransactionPart? _part;
    private readonly Dictionary<string, TransactionItem> _items = [];
    private readonly Dictionary<string, KeptMembers> _kept = [];
    private readonly List<(string Log, byte[] Row)> _events = [];
    private volatile bool _isClosed;

    internal JsonTransaction(TransactionSnapshot snapshot) => (Snapshot, Members, _gate) = (snapshot, new(), new());

    /// <summary>Creates the transaction of a part of a batch, which keeps its writes until they are adopted.</summary>
    internal JsonTransaction(JsonTransaction whole, TransactionPart part) =>
        (Snapshot, Members, _gate, _part) = (whole.Snapshot, whole.Members, whole._gate, part);

    internal TransactionSnapshot Snapshot { get; }

    internal TransactionMembers Members { get; }

    internal bool IsClosed => _isClosed;

    /// <summary>Reads an item, as this transaction's writes have left it. Returns null if there is none.</summary>
    /// <remarks>An item that this transaction has written has no valid ETag yet. The result has that.</remarks>
    /// <exception cref="System.Text.Json.JsonException">The stored value does not match the type.</exception>
    public async Task<JsonItem<T>?> GetAsync<T>(JsonCollection<T> collection, string id)
    {
        TransactionItem item;
        lock (_gate)
        {
            item = Enlist(collection, id);
        }

        Task<ItemRead> reading = Snapshot.ReadAsync(item.Name, item.Key);
        await (_part?.PauseAsync(reading) ?? Task.CompletedTask).ConfigureAwait(false);
        ItemRead read = await reading.ConfigureAwait(false);
        lock (_gate)
        {
            if (_part is not null)
            {
                // A read that the function did not await must not apply its writes to another version.
                RequireOpen();
            }

            if (item.Apply(_part?.Read(item.Name, read.Item) ?? ItemState.Of(read.Item)).Item is not { } current)
            {
                return null;
            }

            JsonItem<T> result = collection.Mapper.ItemOf(current, ReadFacts.Of(read));
            _kept[item.Name] = collection.Codec.FindKept(current, result.Value);
            return result;
        }
    }

    /// <summary>Adds an item with events. The id must not exist.</summary>
    public void Add<T>(JsonCollection<T> collection, string id, T value, params IEnumerable<OutboxEvent> events) =>
        Put(collection, id, value, mustExist: false, events);

    /// <summary>Replaces an existing item, with events. It keeps its expiry, and the members that the type does not
    /// know.</summary>
    public void Replace<T>(JsonCollection<T> collection, string id, T value, params IEnumerable<OutboxEvent> events) =>
        Put(collection, id, value, mustExist: true, events);

    /// <summary>Adds an item as <see cref="Add"/> does, or replaces it as <see cref="Replace"/> does, but restarts
    /// <see cref="JsonCollectionOptions.ExpiresAfter"/> as <c>UpsertAsync</c> does.</summary>
    public void Upsert<T>(JsonCollection<T> collection, string id, T value, params IEnumerable<OutboxEvent> events) =>
        Put(collection, id, value, mustExist: null, events);

    /// <summary>Deletes an existing item, with events.</summary>
    public void Delete<T>(JsonCollection<T> collection, string id, params IEnumerable<OutboxEvent> events)
    {
        lock (_gate)
        {
            TransactionItem item = Enlist(collection, id);
            _events.AddRange(collection.RowsOf(id, events));
            item.Add(new(collection.View, MustExist: true, null));
            _kept.Remove(item.Name);
        }
    }

    /// <summary>Adds to a counter without reading it, so that transactions do not conflict over it.</summary>
    /// <param name="key">The whole key of a 64-bit integer in decimal text, as for <c>IncrementAsync</c>. If absent, it
    /// counts as 0. A <c>JsonCollection&lt;long&gt;</c> can read it.</param>
    /// <param name="delta">The amount; may be negative.</param>
    /// <param name="ttl">The time to live if this creates the key, from 1 s to 365 days.</param>
    /// <remarks>If the value or the sum is not such an integer, the transaction writes nothing and throws
    /// <see cref="KeyValueStoreException"/>.</remarks>
    public void Increment(string key, long delta = 1, TimeSpan? ttl = null)
    {
        ArgumentException.ThrowIfNullOrEmpty(key);
        byte[] bytes = ValueFormats.Encode(key);
        lock (_gate)
        {
            RequireOpen();
            Snapshot.Require(Snapshot.StoreName, key, bytes);
            ItemOf(key, bytes).Add(new(null, null, null) { Increment = TxnOperation.Increment(bytes, delta, ttl) });
        }
    }

    /// <summary>Adds a message to a queue of the same store, if the transaction commits.</summary>
    /// <typeparam name="T">The type of the value.</typeparam>
    /// <param name="queue">The queue.</param>
    /// <param name="value">The value.</param>
    /// <param name="id">Lets you cancel it; null for a new id. If a message with that id is waiting, running or dead,
    /// the result is <see cref="JsonWriteStatus.AlreadyExists"/>. To replace it, call <see cref="Cancel"/> first.
    /// </param>
    /// <param name="delay">How long at least it waits: up to 3,650 days.</param>
    public void Enqueue<T>(JsonQueue<T> queue, T value, string? id = null, TimeSpan delay = default)
    {
        ArgumentNullException.ThrowIfNull(queue);
        Write(queue.WriteOf(value, id, delay));
    }

    /// <summary>Deletes a message if it exists, as <see cref="JsonQueue{T}.CancelAsync"/> does.</summary>
    public void Cancel<T>(JsonQueue<T> queue, string id)
    {
        ArgumentNullException.ThrowIfNull(queue);
        Write(new(queue.Queue, QueueKeys.CheckId(id)));
    }

    /// <summary>Completes the message that a handler has received, so that this transaction commits once for it.
    /// </summary>
    /// <remarks>If the handler has lost its claim, the transaction writes nothing and throws
    /// <see cref="LockLostException"/>. If one of its writes is refused, the attempt fails and the message is retried.
    /// After this call, the transaction can enqueue the same id again.</remarks>
    public void Complete<T>(QueueMessage<T> message)
    {
        ArgumentNullException.ThrowIfNull(message);
        Write(message.Completion ?? throw new ArgumentException(
            "No queue has delivered the message. Pass the one that the handler has received.", nameof(message)));
    }

    /// <summary>Gets the value that the function returns to commit its writes.</summary>
    public JsonTransactionDecision Commit() => new(this, JsonWriteStatus.Succeeded, null);

    /// <summary>Gets what the function returns to commit its writes and give the transaction a value.</summary>
    /// <typeparam name="TResult">The type of the value.</typeparam>
    /// <param name="value">Becomes <see cref="JsonTransactionResult{TResult}.Value"/> if this run commits.</param>
    public JsonTransactionDecision<TResult> Commit<TResult>(TResult value) =>
        new(Commit()) { HasValue = true, Value = value };

    /// <summary>Gets the value that the function returns to write nothing.</summary>
    /// <param name="reason">Becomes the result's <see cref="JsonTransactionResult.Reason"/>.</param>
    public JsonTransactionDecision Abort(string? reason = null) => new(this, JsonWriteStatus.Aborted, reason);

    /// <summary>Refuses further calls, and returns what the function has written.</summary>
    internal (TransactionItem[] Items, (string Log, byte[] Row)[] Events) Close()
    {
        lock (_gate)
        {
            _isClosed = true;
            return ([.. _items.Values.Where(item => item.IsWritten)], [.. _events]);
        }
    }

    /// <summary>Takes over the writes of the next part of its batch.</summary>
    internal void Adopt(TransactionItem[] items, (string Log, byte[] Row)[] events)
    {
        lock (_gate)
        {
            foreach (TransactionItem item in items)
            {
                ItemOf(item.Name, item.Key).Adopt(item);
            }

            _events.AddRange(events);
        }
    }

    // The value is serialized at once, because the function may change it afterwards.
    private void Put<T>(
        JsonCollection<T> collection, string id, T value, bool? mustExist, IEnumerable<OutboxEvent> events)
    {
        lock (_gate)
        {
            TransactionItem item = Enlist(collection, id);
            ItemCodec<T> codec = collection.Codec;
            var valueOf = _kept.TryGetValue(item.Name, out KeptMembers? kept)
                ? codec.Follow(value, kept, item.Name)
                : codec.Replace(value, item.Name, wasRead: false).JsonFor;
            _events.AddRange(collection.RowsOf(id, events));
            item.Add(new(collection.View, mustExist, valueOf));
        }
    }

    private void Write(QueueWrite write)
    {
        (QueueKeys keys, string store) = (write.Queue.Keys, write.Queue.View.Keys.StoreName);
        lock (_gate)
        {
            RequireOpen();
            Snapshot.RequireStore(store, keys.Prefix);
            if (write.Id is null)
            {
                // It gets its key at the commit, when the items have chosen the partition.
                ItemOf($"{keys.Prefix}{Guid.NewGuid():N}", []).Add(write.ToItemWrite());
                return;
            }

            (string name, byte[] key) = (keys.TextOf(QueueKeyKind.Message, write.Id), keys.Message(write.Id));
            Snapshot.Require(store, name, key);
            ItemOf(name, key).Add(write.ToItemWrite());
        }
    }

    private TransactionItem Enlist<T>(JsonCollection<T> collection, string id)
    {
        ArgumentNullException.ThrowIfNull(collection);
        RequireOpen();
        byte[] key = collection.Keys.KeyOf(id);
        string name = collection.Keys.Prefix + id;
        Snapshot.Require(collection.Keys.StoreName, name, key);
        Members.Add(collection.View, key);
        return ItemOf(name, key);
    }

    private TransactionItem ItemOf(string name, byte[] key) =>
        _items.TryGetValue(name, out TransactionItem? item) ? item : _items[name] = new(name, key);

    private void RequireOpen()
    {
        if (_isClosed)
        {
            throw new InvalidOperationException(
                "The transaction has ended. Use it only inside its function, and await every read there.");
        }
    }
}
