namespace Replication.Geo;

/// <summary>What an operation of <see cref="PartitionedLinks"/> did in one partition.</summary>
public sealed record PartitionLinkResult
{
    /// <summary>Gets the partition, from 0.</summary>
    public int Partition { get; init; }

    /// <summary>Gets why the operation failed; null if it succeeded. After a timeout it may still take effect.
    /// </summary>
    public Exception? Error { get; init; }

    /// <summary>Gets the result of a status request; otherwise null.</summary>
    public GeoStatus? Status { get; init; }

    /// <summary>Gets the result of a switchover or failover; otherwise null.</summary>
    public Promotion? Promotion { get; init; }

    /// <summary>Gets the report of the writes that a failback or update discarded; null if there were none.</summary>
    public DivergenceReport? Report { get; init; }

    /// <summary>Gets what is left to do in the other cluster; null if nothing is.</summary>
    public string? Warning { get; init; }
}

/// <summary>A link operation failed in at least one partition. Repeat it to finish the rest.</summary>
public sealed class PartitionedLinkException : ReplicationException
{
    internal PartitionedLinkException(string message, Exception first, IReadOnlyList<PartitionLinkResult> results)
        : base(message, first) => Results = results;

    /// <summary>Gets the result of every partition, in order.</summary>
    public IReadOnlyList<PartitionLinkResult> Results { get; }

    /// <inheritdoc/>
    public override bool IsSafeToRetry => true;
}
