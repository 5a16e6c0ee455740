namespace Replication.Hosting;

/// <summary>What a purge has left.</summary>
public sealed class PurgeResult
{
    internal PurgeResult(IReadOnlyList<RemainingCopy> remaining) => Remaining = remaining;

    /// <summary>Gets where erased data may still be.</summary>
    public IReadOnlyList<RemainingCopy> Remaining { get; }

    /// <summary>Gets whether the data is gone from every place that the cluster knows.</summary>
    public bool IsComplete => Remaining.Count == 0;
}

/// <summary>A place that may still have erased data.</summary>
public sealed class RemainingCopy
{
    internal RemainingCopy(string store, RemainingCopyKind kind, string description) =>
        (Store, Kind, Description) = (store, kind, description);

    /// <summary>Gets the store or log.</summary>
    public string Store { get; }

    /// <summary>Gets what kind of place it is.</summary>
    public RemainingCopyKind Kind { get; }

    /// <summary>Gets which place it is, and what to do.</summary>
    public string Description { get; }

    /// <inheritdoc/>
    public override string ToString() => $"{Store}: {Description}";
}

/// <summary>The kinds of <see cref="RemainingCopy"/>.</summary>
public enum RemainingCopyKind
{
    /// <summary>A node of the cluster or of its standby has not finished. Repeat the purge.</summary>
    Node = 0,

    /// <summary>A hold on the history or a chain of backups needs <see cref="PurgeOptions.EndHolds"/>.</summary>
    Hold = 1,

    /// <summary>Earlier backups, until they are pruned.</summary>
    Backup = 2,

    /// <summary>A divergence report, until it is deleted.</summary>
    DivergenceReport = 3,

    /// <summary>An edge, an active-active peer or another cluster, which needs its own purge.</summary>
    OtherCluster = 4,
}
