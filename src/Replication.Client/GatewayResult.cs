namespace Replication;

/// <summary>What a gateway read, and from where.</summary>
/// <param name="Result">The value or page.</param>
/// <param name="Coverage">The parts of the range. It is empty if the server is an ordinary node.</param>
public sealed record GatewayResult<T>(T Result, IReadOnlyList<GatewayCoverage> Coverage);

/// <summary>How a gateway served part of a range.</summary>
/// <param name="Range">The keys.</param>
/// <param name="Source">The name of the source; empty if there was none.</param>
/// <param name="Status">Whether the result includes these keys.</param>
public sealed record GatewayCoverage(KeyRange Range, string Source, GatewayCoverageStatus Status)
{
    /// <summary>Gets the level that was served; null if nothing was read.</summary>
    public ReadLevel? Level { get; init; }

    /// <summary>Gets the source's revision; 0 if it has none.</summary>
    public long Revision { get; init; }

    /// <summary>Gets the staleness bound; null if unknown.</summary>
    public TimeSpan? Staleness { get; init; }

    /// <summary>Gets why the part is missing or stale.</summary>
    public string Reason { get; init; } = "";
}

/// <summary>Whether a result includes part of a range.</summary>
public enum GatewayCoverageStatus
{
    /// <summary>It was read at the requested level.</summary>
    Ok = 0,

    /// <summary>No source could serve it.</summary>
    Missing = 1,

    /// <summary>The caller may not read it.</summary>
    Denied = 2,

    /// <summary>It was read below the requested level.</summary>
    Stale = 3,

    /// <summary>Its source did not respond in time.</summary>
    TimedOut = 4,

    /// <summary>It was read at the requested level, but its source skips or may hide keys.</summary>
    Filtered = 5,
}
