using Replication.Patterns.Queues;

namespace Replication;

/// <summary>One delivery of a message of a <see cref="JsonQueue{T}"/>.</summary>
/// <typeparam name="T">The type of the value.</typeparam>
public sealed class QueueMessage<T>
{
    /// <summary>Gets the id that its sender chose, or a generated one. It is the same in every attempt.</summary>
    public required string Id { get; init; }

    /// <summary>Gets the value.</summary>
    public required T Value { get; init; }

    /// <summary>Gets the number of this attempt, from 1. One that a shutdown has interrupted does not count.</summary>
    public int Attempt { get; init; } = 1;

    /// <summary>Gets when this attempt became due, by the clock of the store's leader.</summary>
    public DateTimeOffset DueAt { get; init; }

    /// <summary>Gets what completes it in a transaction; null unless a queue has delivered it.</summary>
    internal QueueWrite? Completion { get; init; }
}

/// <summary>A message whose last retry has failed.</summary>
public sealed record DeadMessage
{
    /// <summary>Gets its id.</summary>
    public required string Id { get; init; }

    /// <summary>Gets its value as JSON, which may not match the queue's type.</summary>
    public required string Json { get; init; }

    /// <summary>Gets the number of its attempts.</summary>
    public int Attempts { get; init; }

    /// <summary>Gets when its last attempt became due.</summary>
    public DateTimeOffset DueAt { get; init; }

    /// <summary>Gets why that attempt failed: usually the type and message of an exception.</summary>
    public required string Error { get; init; }
}

/// <summary>Handles the messages of a queue that <c>AddJsonQueue</c> has added.</summary>
/// <typeparam name="T">The type of the values.</typeparam>
public interface IQueueHandler<T>
{
    /// <summary>Handles a message, at least once. Returning completes it, and an exception causes a retry.</summary>
    /// <param name="message">The message. Pass it to <see cref="JsonTransaction.Complete"/> to make the effects of a
    /// transaction happen once.</param>
    /// <param name="cancellationToken">Fires at the timeout, at a shutdown, and when this instance may have lost its
    /// claims.</param>
    ValueTask HandleAsync(QueueMessage<T> message, CancellationToken cancellationToken);
}
