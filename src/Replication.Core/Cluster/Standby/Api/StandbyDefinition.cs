namespace Replication.Geo;

/// <summary>A standby cluster, which copies every store and log of a primary.</summary>
/// <param name="Source">The cluster that is the primary.</param>
public sealed record StandbyDefinition(ClusterAddress Source)
{
    /// <summary>Gets where the source reaches the standby. The default is the standby's member addresses.</summary>
    public ClusterAddress? Target { get; init; }

    /// <summary>Gets the arbiter for automatic failover; null for none.</summary>
    public LinkArbiter? Arbiter { get; init; }

    /// <summary>Gets the stores, logs and state machines that are not copied. Each cluster writes its own.</summary>
    public IReadOnlyList<string> Exclude { get; init; } = [];

    /// <summary>Gets whether a cluster that has data may become the standby. What the source lacks is saved in
    /// divergence reports first. By default that fails with <see cref="LinkError.NotEmpty"/>.</summary>
    public bool DiscardDivergentWrites { get; init; }

    /// <summary>Gets whether this cluster takes the place of the source's standby, which must be gone for good. By
    /// default it becomes a further standby, which follows the primary but cannot take over.</summary>
    public bool ReplacesStandby { get; init; }
}

/// <summary>Changes to a standby cluster. A property that is null or empty keeps its setting.</summary>
public sealed record StandbyUpdate
{
    /// <summary>Gets new addresses at which this cluster reaches the other one.</summary>
    public ClusterAddress? Peer { get; init; }

    /// <summary>Gets a first or another arbiter, or the same one to repair it or to change its settings.</summary>
    public LinkArbiter? Arbiter { get; init; }

    /// <summary>Gets whether to stop using the arbiter.</summary>
    public bool RemovesArbiter { get; init; }

    /// <summary>Gets names to stop copying. The standby keeps what it has of them, and can write it.</summary>
    public IReadOnlyList<string> Exclude { get; init; } = [];

    /// <summary>Gets excluded names to copy again.</summary>
    public IReadOnlyList<string> Include { get; init; } = [];
}

/// <summary>How a standby cluster takes over.</summary>
public sealed record FailoverOptions
{
    /// <summary>Gets whether to take the arbiter's lease from a primary that still renews it. The call then waits
    /// until the lease has ended.</summary>
    public bool Force { get; init; }

    /// <summary>Gets whether to go ahead if the arbiter cannot be reached. <b>This gives up the guarantee of one
    /// primary</b>: if the other cluster still runs, both can acknowledge writes.</summary>
    public bool IsPrimaryStopped { get; init; }
}
