namespace Replication.Testing.Checkers;

/// <summary>The options of <see cref="HistoryChecks"/>.</summary>
public sealed class HistoryCheckOptions
{
    /// <summary>Gets or sets the value of each object before the first operation.</summary>
    /// <value>The default value is null, for the model's own: no value for a register, empty for a list or set, and
    /// zero for a counter.</value>
    /// <remarks>If a register has an initial value and nobody writes null, reads that return null are ignored, because
    /// Jepsen and Knossos histories contain them. To check them too, call <see cref="LinearizabilityChecker"/>
    /// directly.</remarks>
    public HistoryValue? Initial { get; set; }

    /// <summary>Gets or sets the name of the consistency model.</summary>
    /// <value>The default value is null: the strongest that the model is checked for.</value>
    public string? Consistency { get; set; }
}
