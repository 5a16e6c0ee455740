using Replication.Federation.Planning;

namespace Replication.Federation.Routing;

/// <summary>Collects why the sources of a mount did not serve one read.</summary>
internal sealed class Failures
{
    private readonly List<string> _reasons = [];
    private Exclusion _mildest = Exclusion.Egress;
    private Exception? _badPosition;

    public Attempt? Last { get; private set; }

    public string Reason => string.Join("; ", _reasons.Distinct());

    public CoverageStatus Status => Last?.Status ?? _mildest switch
    {
        Exclusion.CircuitOpen or Exclusion.NotPrimary => CoverageStatus.Missing,
        Exclusion.Level or Exclusion.Scan => CoverageStatus.Unsupported,
        _ => CoverageStatus.Denied,
    };

    public void Add(Attempt attempt)
    {
        Last = attempt;
        _badPosition = attempt.HasBadPosition ? attempt.Error : _badPosition;
        _reasons.Add($"source '{attempt.Source.Name}': {attempt.Reason}");
    }

    public void AddExcluded(Mount mount, Candidate[] plan)
    {
        foreach (Candidate candidate in plan.Where(candidate => candidate.Exclusion != Exclusion.None))
        {
            _mildest = candidate.Exclusion < _mildest ? candidate.Exclusion : _mildest;
            _reasons.Add($"source '{mount.Sources[candidate.Index].Name}': {ReadPlanner.Explain(candidate)}");
        }
    }

    /// <summary>Gets the refusal of a revision or token since the last call, if there was one.</summary>
    public Exception? TakeBadPosition()
    {
        (Exception? error, _badPosition) = (_badPosition, null);
        return error;
    }
}
