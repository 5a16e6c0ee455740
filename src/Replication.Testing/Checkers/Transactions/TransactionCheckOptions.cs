namespace Replication.Testing.Checkers;

/// <summary>How to check transactions.</summary>
public sealed class TransactionCheckOptions
{
    /// <summary>Gets or sets the name of the consistency model that the history must satisfy.</summary>
    /// <value>The default value is "strict-serializable". Others are in <see cref="TransactionCheck.Models"/>.</value>
    public string Consistency { get; set; } = "strict-serializable";

    /// <summary>Gets or sets the most steps in the search for an example cycle, for each set of dependent
    /// transactions.</summary>
    /// <value>The default value is 4,000,000, which takes a few seconds. At least 1.</value>
    public long SearchSteps { get; set; } = 4_000_000;

    /// <summary>Gets or sets what a register holds before it is first written.</summary>
    /// <value>The default value is <see cref="HistoryValue.Null"/>, which always counts as that, too.</value>
    public HistoryValue InitialValue { get; set; }

    /// <summary>Gets or sets whether to assume that a transaction's write of a register comes after the version that it
    /// read.</summary>
    /// <value>The default value is false. The assumption lets the checker order more versions.</value>
    public bool WritesFollowReads { get; set; }

    /// <summary>Gets or sets a value that indicates whether each client sees the versions of each register in their
    /// order.</summary>
    /// <value>The default value is false. An assumption about the system.</value>
    public bool SequentialKeys { get; set; }

    /// <summary>Gets or sets a value that indicates whether each register by itself is linearizable.</summary>
    /// <value>The default value is false. An assumption about the system.</value>
    public bool LinearizableKeys { get; set; }
}
