namespace Replication.Testing.Checkers;

/// <summary>The invocation or completion of an operation, as its client saw it.</summary>
public sealed record HistoryEvent
{
    /// <summary>Gets the event's position in the order of observation.</summary>
    /// <value>It must strictly increase. Checkers order events by it alone.</value>
    public long Index { get; init; }

    /// <summary>Gets what the event says.</summary>
    public required HistoryEventType Type { get; init; }

    /// <summary>Gets the actor: an integer for a client, or a string such as "nemesis" for anything else.</summary>
    /// <value>Checkers consider only clients. A client has one operation in flight at a time.</value>
    public required HistoryValue Process { get; init; }

    /// <summary>Gets the name of the operation, such as "read", "write", "cas", "append" or "txn".</summary>
    public required string F { get; init; }

    /// <summary>Gets the key that the operation concerns.</summary>
    /// <value>The default value is <see cref="HistoryValue.Null"/>: a history of one object.</value>
    public HistoryValue Key { get; init; }

    /// <summary>Gets the argument in an invocation, the result in a completion.</summary>
    public HistoryValue Value { get; init; }

    /// <summary>Gets when the event was observed.</summary>
    /// <value>Nanoseconds since the start of the history by one clock for all events, or null if unknown.</value>
    public long? Time { get; init; }

    /// <summary>Gets the node that was asked or that answered.</summary>
    public HistoryValue Node { get; init; }

    /// <summary>Gets the consistency level that was asked for.</summary>
    public string? Level { get; init; }

    /// <summary>Gets the session token that was sent, in an invocation, or received, in a completion.</summary>
    public HistoryValue Token { get; init; }

    /// <summary>Gets the position in the log at which the operation took effect, as the system tells it.</summary>
    public long? Position { get; init; }

    /// <summary>Gets why the operation failed or its outcome is unknown.</summary>
    public string? Error { get; init; }
}
