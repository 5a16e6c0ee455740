using System.Collections.ObjectModel;
using Replication.Federation.Planning;

namespace Replication.Federation;

/// <summary>Says which range came from which source, at which level, and what is missing.</summary>
/// <remarks>Keys outside every mount have no entry. The entries of a union's members overlap.</remarks>
public sealed class CoverageMap : ReadOnlyCollection<CoverageEntry>
{
    internal CoverageMap(IList<CoverageEntry> entries)
        : base(entries)
    {
    }

    /// <summary>Gets whether every range was read in full, at a requested level.</summary>
    public bool IsComplete => Items.All(entry => entry.Status == CoverageStatus.Ok);

    /// <summary>Gets the merged session tokens of the stores that responded.</summary>
    public SessionToken SessionToken =>
        Items.Aggregate(SessionToken.Empty, (token, entry) => token.Merge(SessionToken.At(entry.Position)));

    /// <summary>Gets the strongest level that all the ranges read have in common.</summary>
    internal ReadLevel? WeakestLevel => Items.Max(entry => entry.Level) is not { } weakest ? null
        : Items.All(entry => entry.Level?.Implies(weakest) != false) ? weakest
        : ReadLevel.ConsistentPrefix;

    /// <summary>Gets the staleness bound of all ranges, if each has one.</summary>
    internal TimeSpan? Staleness =>
        Items.All(entry => entry.Staleness is not null) ? Items.Max(entry => entry.Staleness) : null;

    /// <summary>Describes each entry on its own line.</summary>
    public override string ToString() => string.Join(Environment.NewLine, Items);
}

/// <summary>The outcome of reading one range of one mount.</summary>
public sealed record CoverageEntry
{
    /// <summary>Gets the range, in federated keys.</summary>
    public KeyRange Range { get; init; }

    /// <summary>Gets the prefix of the mount.</summary>
    public required string Mount { get; init; }

    /// <summary>Gets whether the range was read.</summary>
    public CoverageStatus Status { get; init; }

    /// <summary>Gets the source that responded. Otherwise the last that failed, or null if none was asked.</summary>
    public string? Source { get; init; }

    /// <summary>Gets the region of <see cref="Source"/>, if it has one.</summary>
    public string? Region { get; init; }

    /// <summary>Gets the level served, or null if the range was not read. A page that continues at the revision of
    /// an earlier page has <see cref="ReadLevel.Snapshot"/>.</summary>
    public ReadLevel? Level { get; init; }

    /// <summary>Gets the state that was read; all zero for a source without revisions.</summary>
    public StorePosition Position { get; init; }

    /// <summary>Gets the staleness bound, if the source knows one.</summary>
    public TimeSpan? Staleness { get; init; }

    /// <summary>Gets whether a hedged request delivered the result.</summary>
    public bool IsHedged { get; init; }

    /// <summary>Gets why the status is not <see cref="CoverageStatus.Ok"/>.</summary>
    public string? Reason { get; init; }

    /// <summary>Gets whether the source, or a policy of its own, may have left out keys or masked values.</summary>
    internal bool IsFiltered { get; init; }

    /// <summary>Describes the entry on one line.</summary>
    public override string ToString() => $"{Range.Describe()}: {Status}"
        + (Level is null ? "" : $" from '{Source}' at {Level}")
        + (Position.Revision == 0 ? "" : $", revision {Position.Revision}")
        + (Staleness is { Ticks: > 0 } age ? $", at most {Math.Ceiling(age.TotalMilliseconds)} ms stale" : "")
        + (Reason is null ? "" : $" ({Reason})");
}

/// <summary>Whether a range was read.</summary>
public enum CoverageStatus
{
    /// <summary>It was read at the requested level or one of its fallbacks.</summary>
    Ok = 0,

    /// <summary>It was read at a weaker level, as <see cref="PartialResults.AllowStale"/> permits.</summary>
    Stale = 1,

    /// <summary>Its sources failed, are overloaded or have an open circuit.</summary>
    Missing = 2,

    /// <summary>The last source that was asked did not respond in time.</summary>
    TimedOut = 3,

    /// <summary>A residency rule or the source's own access policy forbids the read.</summary>
    Denied = 4,

    /// <summary>No permitted source has the level or the scan direction.</summary>
    Unsupported = 5,

    /// <summary>It was read at a requested level, but its source skips or may hide keys, as it was set up to do.
    /// This fails no read that returns coverage, whatever <see cref="PartialResults"/> says.</summary>
    Filtered = 6,
}
