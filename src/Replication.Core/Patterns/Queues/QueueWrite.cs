using Replication.Patterns.Collections;

namespace Replication.Patterns.Queues;

/// <summary>What a transaction does to a message: it enqueues, cancels or completes it.</summary>
/// <param name="Queue">The queue.</param>
/// <param name="Id">The message's id; null if the commit draws one in its partition.</param>
internal sealed record QueueWrite(MessageQueue Queue, string? Id)
{
    /// <summary>Gets the message that it enqueues, still without its time.</summary>
    public StoredMessage? Message { get; init; }

    public TimeSpan Delay { get; init; }

    /// <summary>Gets the claim that it completes.</summary>
    public MessageClaim? Claim { get; init; }

    /// <summary>Gets whether it needs no read: the id is new, or the claim stands for the message.</summary>
    public bool IsBlind => Id is null || Claim is not null;

    /// <summary>Gets it as a write to the message's key, by which a transaction follows whether the id exists.
    /// </summary>
    public TransactionWrite ToItemWrite()
    {
        byte[]? data = Message?.Data.ToArray();
        return new(Queue.View, data is null ? null : false, data is null ? null : _ => data) { Queued = this };
    }
}

/// <summary>The right of one attempt to complete a message. Thread-safe.</summary>
/// <param name="keys">The queue's keys.</param>
/// <param name="partition">The name of the message's partition.</param>
/// <param name="id">The message's id.</param>
/// <param name="value">The value of the claim's key, which no other claim of that id ever has.</param>
internal sealed class MessageClaim(QueueKeys keys, string partition, string id, ReadOnlyMemory<byte> value)
{
    private volatile bool _isCompleted;

    public string Id => id;

    public TxnCondition Guard { get; } =
        new(TxnTarget.Value, keys.Claim(id), TxnComparison.Equal, 0, value) { LockStore = partition };

    /// <summary>Gets or sets whether a transaction of the handler has completed it.</summary>
    public bool IsCompleted { get => _isCompleted; set => _isCompleted = value; }

    /// <summary>Gets or sets the result of the last transaction that would have completed it, if a write was refused.
    /// </summary>
    public JsonTransactionResult? Refusal { get; set; }

    /// <summary>Gets the write that ends it. It must precede the write to the message; see
    /// <see cref="ImportedMessages.CompletedIn"/>.</summary>
    public TxnOperation End => TxnOperation.Delete(Guard.Key);
}
