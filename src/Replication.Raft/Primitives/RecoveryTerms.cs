namespace Replication.Raft.Primitives;

/// <summary>Each recovery from lost nodes gives the groups that it recovers a new range of terms. A term therefore
/// tells which recovery it follows, and Raft refuses the leaders of earlier ones.</summary>
internal static class RecoveryTerms
{
    /// <summary>How far each recovery advances the indexes of a group that it empties or fills.</summary>
    public const long ReplacementGap = 1L << 41;

    // A century of continuous elections stays within one range.
    private const long Range = 10_000_000_000;

    /// <summary>Gets the number of the last recovery before a term; 0 for none.</summary>
    public static long NumberOf(Term term) => term.Value / Range;

    /// <summary>Gets the term in which a recovery holds the replicas still. It never has a leader.</summary>
    public static Term HoldOf(long number) => new(checked(number * Range));

    /// <summary>Tells whether a recovery has emptied or filled a log that began at index 1.</summary>
    public static bool FollowsReplacement(LogId id) => id.Term.Value >= Range && id.Index.Value >= ReplacementGap;

    public static bool IsHold(Term term) => term.Value >= Range && term.Value % Range == 0;

    /// <summary>Tells whether a log lacks entries of the recovery that its node knows of.</summary>
    public static bool IsBehind(LogId last, Term current) =>
        current.Value >= Range && last.Term <= HoldOf(NumberOf(current));
}
