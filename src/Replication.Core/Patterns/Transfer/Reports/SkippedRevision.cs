namespace Replication;

/// <summary>A revision of a divergence report that an import did not write. For a log it is a batch of records.
/// </summary>
public sealed record SkippedRevision
{
    /// <summary>Gets the number of its report.</summary>
    public long ReportId { get; init; }

    /// <summary>Gets the partition of its report; null if the file names none.</summary>
    public int? Partition { get; init; }

    /// <summary>Gets the revision, or the batch's first position; 0 for a delete in an incomplete report.</summary>
    public long Revision { get; init; }

    /// <summary>Gets the line of its first change in the input, from 1.</summary>
    public long Line { get; init; }

    /// <summary>Gets the number of its changes that were not written.</summary>
    public int Changes { get; init; }

    /// <summary>Gets why it was not written.</summary>
    public SkipReason Reason { get; init; }

    /// <summary>Gets the key that caused this; empty if the reason concerns no single key.</summary>
    public ReadOnlyMemory<byte> Key { get; init; }

    /// <summary>Gets the name of the index that refused it; null if none did.</summary>
    public string? IndexName { get; init; }

    /// <summary>Gets whether it needs a decision: nobody makes its write again by itself.</summary>
    public bool IsUnresolved => Reason is SkipReason.Changed or SkipReason.FollowsSkipped or SkipReason.Leased
        or SkipReason.TooLarge or SkipReason.RefusedByIndex;
}

/// <summary>Why an import did not write a revision of a divergence report.</summary>
public enum SkipReason
{
    /// <summary>Someone else has changed one of its keys since the cut.</summary>
    Changed = 0,

    /// <summary>It shares a key with an earlier revision that is unresolved.</summary>
    FollowsSkipped = 1,

    /// <summary>It attaches a key to a shared lease, or deletes a key that a keep-alive may be renewing.</summary>
    Leased = 2,

    /// <summary>One of its keys or values exceeds the limits of the target.</summary>
    TooLarge = 3,

    /// <summary>It would change nothing: its keys have expired or are already absent, or a client has made the same
    /// transaction again.</summary>
    NoEffect = 4,

    /// <summary>It has only keys of the library, such as locks.</summary>
    Internal = 5,

    /// <summary>It has only outbox events, which reach their log through the store.</summary>
    OutboxEvents = 6,

    /// <summary>It has a value that another item holds in a unique index, one that is too large to index, or one
    /// under an index that is not a JSON object. A dry run finds only the last.</summary>
    RefusedByIndex = 7,

    /// <summary>It is the effect of a consumer with an inbox, or of a queue's handler. That has made it again, or will
    /// if its event or message is delivered. Making it yourself would apply it twice.</summary>
    LeftToConsumer = 8,
}
