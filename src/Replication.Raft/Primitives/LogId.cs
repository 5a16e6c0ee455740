namespace Replication;

/// <summary>Identifies an entry of a group's Raft log. Entries with equal ids have the same command.</summary>
/// <param name="Term">The term in which a leader appended the entry.</param>
/// <param name="Index">Its position.</param>
public readonly record struct LogId(Term Term, LogIndex Index)
{
    /// <summary>Gets the id of the position before the first entry.</summary>
    public static LogId Zero => default;

    /// <summary>Tells whether a log that ends here is at least as up-to-date as one that ends at
    /// <paramref name="other"/> (Raft thesis §3.6.1).</summary>
    public bool IsAtLeastAsUpToDateAs(LogId other) =>
        Term != other.Term ? Term > other.Term : Index >= other.Index;

    /// <inheritdoc/>
    public override string ToString() => $"{Term}/{Index}";
}
