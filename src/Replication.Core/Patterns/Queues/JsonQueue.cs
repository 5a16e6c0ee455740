using System.Diagnostics.CodeAnalysis;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using Replication.Patterns.Queues;
using Replication.Values;
using static Replication.ValueFormats;

namespace Replication;

/// <summary>Independent pieces of work, which wait in a store for their time and for a handler. Each is delivered at
/// least once. Thread-safe.</summary>
/// <remarks>A write that is rejected, or whose outcome is unknown, throws <see cref="WriteFailedException"/>. An
/// invalid id or delay, or a value beyond the store's limits, throws <see cref="ArgumentException"/> before any effect.
/// </remarks>
/// <typeparam name="T">The type of the values, which are never null.</typeparam>
[SuppressMessage("Naming", "CA1711", Justification = "A queue in the sense of messaging.")]
public sealed class JsonQueue<T>
{
    private readonly JsonTypeInfo<T> _typeInfo;

    /// <summary>Creates a handle, without calling the store.</summary>
    /// <param name="store">The store. Its default durability applies.</param>
    /// <param name="name">The queue's name in that store: ASCII letters, digits, '-', '_' or '.'.</param>
    [RequiresUnreferencedCode(UsesReflection), RequiresDynamicCode(UsesReflection)]
    public JsonQueue(IKeyValueStore store, string name)
        : this(store, name, Json<T>())
    {
    }

    /// <summary>Creates a handle with custom or source-generated metadata.</summary>
    public JsonQueue(IKeyValueStore store, string name, JsonTypeInfo<T> typeInfo)
        : this(PartitionedStore.Of(store), name, typeInfo)
    {
    }

    /// <inheritdoc cref="JsonQueue{T}(IKeyValueStore, string)"/>
    [RequiresUnreferencedCode(UsesReflection), RequiresDynamicCode(UsesReflection)]
    public JsonQueue(PartitionedStore store, string name)
        : this(store, name, Json<T>())
    {
    }

    /// <summary>Creates a handle with custom or source-generated metadata.</summary>
    public JsonQueue(PartitionedStore store, string name, JsonTypeInfo<T> typeInfo)
        : this(MessageQueue.Of(store, name), typeInfo)
    {
    }

    internal JsonQueue(MessageQueue queue, JsonTypeInfo<T> typeInfo)
    {
        ArgumentNullException.ThrowIfNull(typeInfo);
        (Queue, _typeInfo) = (queue, typeInfo);
    }

    /// <summary>Gets the name of the queue.</summary>
    public string Name => Queue.Keys.Name;

    internal MessageQueue Queue { get; }

    private JsonContract Contract => field ??= JsonContract.Of(_typeInfo);

    /// <summary>Gets a view whose enqueues and cancellations use a durability level, also in transactions.</summary>
    public JsonQueue<T> WithDurability(WriteDurability durability) =>
        new(Queue with { View = Queue.View with { Durability = durability } }, _typeInfo);

    /// <summary>Adds a message. To commit it with other writes, call <see cref="JsonTransaction.Enqueue"/>.</summary>
    /// <param name="value">The value.</param>
    /// <param name="id">Lets you cancel it, and repeat the call safely while it exists: up to 1,024 bytes. Null for a
    /// new id.</param>
    /// <param name="delay">How long at least it waits: up to 3,650 days.</param>
    /// <param name="cancellationToken">Ends the wait for the commit without undoing it.</param>
    /// <returns>False if a message with that id is waiting, running or dead. That one stays as it is.</returns>
    public Task<bool> EnqueueAsync(
        T value, string? id = null, TimeSpan delay = default, CancellationToken cancellationToken = default)
    {
        QueueWrite write = WriteOf(value, id, delay);
        return Queue.EnqueueAsync(write.Message!, id, delay, cancellationToken);
    }

    /// <summary>Deletes a message that is waiting, running or dead. A handler that already has it runs on, but can no
    /// longer complete it in a transaction.</summary>
    /// <returns>False if there is no such message.</returns>
    public Task<bool> CancelAsync(string id, CancellationToken cancellationToken = default) =>
        Queue.CancelAsync(id, cancellationToken);

    /// <summary>Lists the dead messages. Those that change meanwhile may be left out.</summary>
    public IAsyncEnumerable<DeadMessage> ListDeadAsync(CancellationToken cancellationToken = default) =>
        Queue.ListDeadAsync(cancellationToken);

    /// <summary>Delivers a dead message again, with all its retries.</summary>
    /// <returns>False if there is no such dead message.</returns>
    public Task<bool> RetryDeadAsync(string id, CancellationToken cancellationToken = default) =>
        Queue.RetryAsync(id, cancellationToken);

    /// <summary>Handles messages until it is stopped, together with all other instances. It waits through outages.
    /// <c>AddHandler</c> does this for you.</summary>
    /// <param name="handler">Handles a message, as <see cref="IQueueHandler{T}.HandleAsync"/> does.</param>
    /// <param name="options">The settings; null for the defaults.</param>
    /// <param name="cancellationToken">Stops the run, which then returns without an exception.</param>
    /// <exception cref="ReplicationException">The cluster refused a call for good, as by its access policy.</exception>
    public Task ConsumeAsync(
        Func<QueueMessage<T>, CancellationToken, ValueTask> handler, QueueHandlerOptions? options = null,
        CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(handler);
        return RunAsync((options ?? new()).ValidatedCopy());

        async Task RunAsync(QueueHandlerOptions settings) => await ConsumeAsync(
            await Queue.View.OpenDirectlyAsync(cancellationToken).ConfigureAwait(false), handler, settings,
            cancellationToken).ConfigureAwait(false);
    }

    internal Task ConsumeAsync(
        PartitionedStore store, Func<QueueMessage<T>, CancellationToken, ValueTask> handler,
        QueueHandlerOptions options, CancellationToken stop) => QueueRun.RunAsync(
        store, Queue.Keys, options, (claim, message, token) => handler(Open(claim, message), token), stop);

    // The value is serialized at once, because the caller may change it afterwards.
    internal QueueWrite WriteOf(T value, string? id, TimeSpan delay) =>
        new(Queue, id is null ? null : QueueKeys.CheckId(id))
        {
            Delay = MessageQueue.CheckDelay(delay),
            Message = StoredMessage.Traced(
                Contract.Write(value ?? throw new ArgumentNullException(nameof(value)), ValueUse.Item)),
        };

    private QueueMessage<T> Open(MessageClaim claim, StoredMessage message) => new()
    {
        Id = claim.Id,
        Value = Read(message.Data),
        Attempt = (message.Failures ?? 0) + 1,
        DueAt = DateTimeOffset.FromUnixTimeMilliseconds(message.Due),
        Completion = new(Queue, claim.Id) { Claim = claim },
    };

    // Completing a message deletes it, and with it the value of a member that was renamed while it waited.
    private T Read(ReadOnlyMemory<byte> json)
    {
        T value = Contract.Read<T>(json, "a message of queue", Name)
            ?? throw new JsonException($"A message of queue '{Name}' is null, not a {typeof(T).Name}.");
        return MissingMembers.FindRename(json, Contract.Shape) is not { } rename ? value : throw new JsonException(
            $"A message of queue '{Name}' has {rename}. If you renamed it, keep the old name with [JsonPropertyName]. "
            + "Otherwise give the new member's constructor parameter a default value.");
    }
}
