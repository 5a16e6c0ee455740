using System.Numerics;

namespace Replication.Federation.Planning;

/// <summary>What is known about a source when a read at one level is planned.</summary>
/// <param name="Index">Its place in the mount's list.</param>
/// <param name="Capabilities">What it declares.</param>
internal readonly record struct Candidate(int Index, SourceCapabilities Capabilities)
{
    public Exclusion Residency { get; init; }

    public bool IsLocal { get; init; }

    public bool IsCircuitOpen { get; init; }

    public bool HasFailed { get; init; }

    /// <summary>Gets the recent round-trip time; zero if unknown, so that the source gets measured.</summary>
    public TimeSpan Latency { get; init; }

    /// <inheritdoc cref="IFederatedSource.Lag"/>
    public TimeSpan? Lag { get; init; }

    /// <summary>Gets whether the planner found that <see cref="Lag"/> matters for this read.</summary>
    public bool IsLagging { get; init; }

    /// <summary>Gets the planner's verdict.</summary>
    public Exclusion Exclusion { get; init; }
}

/// <summary>Why a source is not asked, from the most transient reason to the least.</summary>
internal enum Exclusion
{
    None,
    CircuitOpen,
    NotPrimary,
    Level,
    Scan,
    Placement,
    Egress,
}

/// <summary>Filters and ranks the sources of a mount. Pure: it has no I/O, clock or state.</summary>
internal static class ReadPlanner
{
    // A copy of a busy primary is always a little behind.
    private static readonly TimeSpan ToleratedLag = TimeSpan.FromSeconds(1);

    /// <summary>Sorts the candidates into the order in which to try them, with the excluded ones last.</summary>
    public static void Plan(Span<Candidate> candidates, ReadLevel level, ScanSupport scan, TimeSpan bound = default)
    {
        foreach (ref Candidate candidate in candidates)
        {
            candidate = candidate with
            {
                Exclusion = candidate.Residency != Exclusion.None ? candidate.Residency
                    : candidate.Capabilities.Scans < scan ? Exclusion.Scan
                    : candidate.Capabilities.LevelFor(level) is null
                        ? candidate.Capabilities.AfterPromotion?.LevelFor(level) is null
                            ? Exclusion.Level
                            : Exclusion.NotPrimary
                    : candidate.IsCircuitOpen ? Exclusion.CircuitOpen
                    : Exclusion.None,
                IsLagging = candidate.Lag > ToleratedLag || (bound > TimeSpan.Zero && candidate.Lag > bound),
            };
        }

        candidates.Sort(static (a, b) => RankOf(a).CompareTo(RankOf(b)));
    }

    /// <summary>Lists the levels to try, in order.</summary>
    /// <param name="requested">The level with its fallbacks.</param>
    /// <param name="partial">Whether stale data is acceptable.</param>
    /// <param name="pin">The state at which a scan has read this mount so far.</param>
    public static IEnumerable<(ReadConsistency Level, LevelKind Kind)> LevelsOf(
        ReadConsistency requested, PartialResults partial, StorePosition? pin)
    {
        if (pin is { } position)
        {
            yield return (ReadConsistency.Snapshot(position.Revision, position.HistoryId), LevelKind.Pinned);
        }

        bool hasEventual = false;
        for (ReadConsistency? next = requested; next is { } level; next = level.Fallback)
        {
            // A scan that asked for a snapshot must not continue at another one.
            if (pin is null || level.Level != ReadLevel.Snapshot)
            {
                hasEventual |= level.Level == ReadLevel.Eventual;
                yield return (level, LevelKind.Requested);
            }
        }

        if (partial == PartialResults.AllowStale && !hasEventual)
        {
            yield return (ReadConsistency.Eventual, LevelKind.Stale);
        }
    }

    public static string Explain(Candidate candidate) => candidate.Exclusion switch
    {
        Exclusion.Egress => "a residency rule forbids sending the data to the reader's or the caller's region",
        Exclusion.Placement => "a residency rule forbids a copy in its region",
        Exclusion.Scan when candidate.Capabilities is { Scans: ScanSupport.None, ScanAdvice: { } advice } =>
            $"it has no scans ({advice})",
        Exclusion.Scan => $"it has no {(candidate.Capabilities.Scans == ScanSupport.None ? "" : "reverse ")}scans",
        Exclusion.Level => $"it serves only {string.Join(", ", candidate.Capabilities.Levels)}",
        Exclusion.NotPrimary =>
            $"it is a standby or replica now, and serves only {string.Join(", ", candidate.Capabilities.Levels)}",
        Exclusion.CircuitOpen => "its circuit is open after repeated failures",
        _ => (candidate.HasFailed ? "failed recently, " : "") + LagOf(candidate)
            + (candidate.IsLocal ? "same region, " : "")
            + (candidate.Latency > TimeSpan.Zero
                ? FormattableString.Invariant($"latency {candidate.Latency.TotalMilliseconds:0.0} ms")
                : "latency not measured"),
    };

    private static string LagOf(Candidate candidate) =>
        !candidate.IsLagging ? ""
        : candidate.Lag == TimeSpan.MaxValue ? "lag unknown, "
        : FormattableString.Invariant($"lags {candidate.Lag?.TotalSeconds:0.0##} s, ");

    // Lag and latency count in powers of two, so that noise rarely overrides the listed order.
    private static (Exclusion, bool, int, bool, int, int) RankOf(in Candidate candidate) => (
        candidate.Exclusion, candidate.HasFailed,
        candidate.IsLagging ? 1 + BitOperations.Log2((ulong)candidate.Lag!.Value.TotalSeconds) : 0,
        !candidate.IsLocal,
        BitOperations.Log2((ulong)candidate.Latency.TotalMilliseconds), candidate.Index);
}

/// <summary>Why a level is tried.</summary>
internal enum LevelKind
{
    Requested,
    Pinned,
    Stale,
}
