namespace Replication.Testing.Checkers;

/// <summary>What a checker of transactions found.</summary>
public sealed record TransactionVerdict
{
    internal TransactionVerdict(
        Verdict verdict, IReadOnlyList<string> anomalies, IReadOnlyList<string> excludedModels)
    {
        Verdict = verdict;
        Anomalies = anomalies;
        ExcludedModels = excludedModels;
    }

    /// <summary>Gets whether the history satisfies the requested model, with a counterexample if it does not.</summary>
    public Verdict Verdict { get; }

    /// <summary>Gets the names of the anomalies that were found and that the model forbids, in ordinal order.</summary>
    /// <value>Adya's names, such as G0 or G-single-item. The suffix -process or -realtime marks a cycle that includes
    /// that order. A name such as PL-2-cycle-exists means a cycle without an example, and cycle-search-timeout a search
    /// that reached its limit.</value>
    public IReadOnlyList<string> Anomalies { get; }

    /// <summary>Gets the weakest consistency models that the anomalies exclude, in ordinal order.</summary>
    /// <value>Every model that implies one of these is excluded too. Empty where no anomaly is forbidden.</value>
    public IReadOnlyList<string> ExcludedModels { get; }
}
