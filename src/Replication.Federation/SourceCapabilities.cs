using Replication.Federation.Planning;

namespace Replication.Federation;

/// <summary>The read levels and the ordering that a source has. Immutable.</summary>
public sealed class SourceCapabilities
{
    private readonly ReadLevel[] _levels;

    /// <summary>Declares capabilities.</summary>
    /// <param name="scans">The directions in which the source lists keys in order of unsigned bytes.</param>
    /// <param name="levels">The levels that it serves. A level also serves the requests that it implies.</param>
    /// <exception cref="ArgumentException">There is no level, or an unknown one.</exception>
    public SourceCapabilities(ScanSupport scans, params IEnumerable<ReadLevel> levels)
    {
        (Scans, _levels) = (scans, [.. levels.Distinct().Order()]);
        if (_levels.Length == 0 || !_levels.All(Enum.IsDefined))
        {
            throw new ArgumentException("Declare at least one level, and only values of ReadLevel.", nameof(levels));
        }
    }

    /// <summary>Gets the directions of ordered scans.</summary>
    public ScanSupport Scans { get; }

    /// <summary>Gets the declared levels, strongest first.</summary>
    public IReadOnlyList<ReadLevel> Levels => _levels.AsReadOnly();

    /// <summary>Gets what a server that was found to be a copy would serve after a failover.</summary>
    internal SourceCapabilities? AfterPromotion { get; init; }

    /// <summary>Gets which settings would give scans to a source that has none.</summary>
    internal string? ScanAdvice { get; init; }

    /// <summary>Gets the weakest declared level that meets a requested one, or null if none does.</summary>
    public ReadLevel? LevelFor(ReadLevel requested)
    {
        for (int i = _levels.Length - 1; i >= 0; i--)
        {
            // A snapshot cannot stand in for another level, because the request names no revision.
            if (_levels[i] == requested || (_levels[i] != ReadLevel.Snapshot && _levels[i].Implies(requested)))
            {
                return _levels[i];
            }
        }

        return null;
    }
}

/// <summary>The directions in which a source lists keys in order of unsigned bytes.</summary>
public enum ScanSupport
{
    /// <summary>The source reads single keys only.</summary>
    None = 0,

    /// <summary>Ascending order.</summary>
    Forward = 1,

    /// <summary>Ascending and descending order.</summary>
    ForwardAndReverse = 2,
}
