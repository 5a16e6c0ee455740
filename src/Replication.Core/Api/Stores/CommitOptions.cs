namespace Replication;

/// <summary>The options of one write.</summary>
public readonly record struct CommitOptions
{
    /// <summary>Gets where the write must be flushed before it is acknowledged.</summary>
    public WriteDurability Durability { get; init; }

    /// <summary>Gets what the write depends on. The write is stamped later than everything in the token, and fails if
    /// the store has lost any of it.</summary>
    public SessionToken? Session { get; init; }

    /// <summary>Gets the id that makes a retry exactly-once. Retry with the same <see cref="Session"/>.</summary>
    public RequestId Request { get; init; }
}
