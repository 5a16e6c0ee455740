namespace Replication;

/// <summary>What the cluster stores about a named consumer.</summary>
public sealed record LogConsumerInfo
{
    /// <summary>Gets its name.</summary>
    public required string Name { get; init; }

    /// <summary>Gets the last record committed. Delivery continues after it.</summary>
    public LogCursor Cursor { get; init; }

    /// <summary>Gets the number of positions after <see cref="Cursor"/>, including trimmed ones.</summary>
    public long Lag { get; init; }

    /// <summary>Gets the instance whose claim has not expired; null if there is none.</summary>
    public string? ActiveInstance { get; init; }

    /// <summary>Gets the instances whose claims were recently declined.</summary>
    internal IReadOnlyList<string> WaitingInstances { get => field ?? []; init => field = value is [] ? null : value; }
}

/// <summary>An instance's right to commit for a named consumer. It ends with a release, another instance's claim, a
/// reset, a deletion, or a change of the log's history.</summary>
/// <param name="Name">The consumer's name.</param>
/// <param name="HistoryId">The history in which it was granted.</param>
/// <param name="Generation">A number that no other claim of that history has.</param>
/// <param name="Cursor">The last record that was committed when it was granted.</param>
public sealed record LogConsumerClaim(string Name, long HistoryId, long Generation, LogCursor Cursor);
