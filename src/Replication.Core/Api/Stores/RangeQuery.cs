namespace Replication;

/// <summary>Selects one page of a range.</summary>
/// <param name="Range">The keys.</param>
public sealed record RangeQuery(KeyRange Range)
{
    /// <summary>Gets the most keys to return, at least 1. The default is 1,000. A page also ends at 3 MiB.</summary>
    public int Limit { get; init; } = 1000;

    /// <summary>Gets whether the keys come in descending order.</summary>
    public bool Reverse { get; init; }

    /// <summary>Gets whether values are left out.</summary>
    public bool KeysOnly { get; init; }

    /// <summary>Gets whether the whole range is counted instead, whatever the limit.</summary>
    public bool CountOnly { get; init; }

    /// <summary>Gets whether a page fills in <see cref="KeyValueItem.ExpiresAt"/>, which costs a read for each lease.
    /// </summary>
    internal bool WithDeadlines { get; init; }

    /// <summary>Gets the form in which a server will send the items. The page may then have them in
    /// <see cref="KeyValuePage.Encoded"/>, so a wrapper that reads the items must remove this.</summary>
    internal ItemLayout? Layout { get; init; }

    internal bool NeedsValues => !KeysOnly && !CountOnly;

    /// <summary>Gets the query for the page after one whose last key is given. To see the same state, run it with
    /// <see cref="ReadConsistency.Snapshot(long, long)"/> at the first page's position.</summary>
    public RangeQuery ContinueAfter(ReadOnlyMemory<byte> lastKey) =>
        this with { Range = Range.After(lastKey, Reverse) };

    internal void Validate()
    {
        Range.Validate();
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(Limit);
    }
}
