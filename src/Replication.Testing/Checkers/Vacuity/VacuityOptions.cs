namespace Replication.Testing.Checkers;

/// <summary>The thresholds of <see cref="VacuityChecker"/>.</summary>
public sealed class VacuityOptions
{
    /// <summary>Gets or sets how many operations of each function must have succeeded.</summary>
    /// <value>The default value is 1.</value>
    public int OkMin { get; set; } = 1;

    /// <summary>Gets or sets the lowest share of operations that must have succeeded.</summary>
    /// <value>The default value is 0.5. From 0 to 1. A failed cas counts as a success.</value>
    public double OkShareMin { get; set; } = 0.5;

    /// <summary>Gets or sets the lowest share of reads that must overlap a write of the same key.</summary>
    /// <value>The default value is 0.05. From 0 to 1.</value>
    public double OverlappedReadsMin { get; set; } = 0.05;

    /// <summary>Gets or sets the injected faults, each with the number of its observed effects, such as dropped
    /// packets.</summary>
    /// <value>Empty by default.</value>
    public IReadOnlyDictionary<string, long> FaultEffects { get; set; } = new SortedDictionary<string, long>();

    /// <summary>Gets or sets which operations are reads.</summary>
    /// <value>The default value is null: those named "read".</value>
    public Func<Operation, bool>? IsRead { get; set; }
}
