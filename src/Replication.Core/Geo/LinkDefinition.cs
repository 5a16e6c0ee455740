namespace Replication.Geo;

/// <summary>An active-passive link. It copies a store or log to the group of the same name in another cluster.
/// </summary>
/// <param name="Name">1 to 64 letters, digits, '-', '_' or '.'; unique among the links of the source's group.</param>
/// <param name="Source">The cluster that is the primary at first.</param>
public sealed record LinkDefinition(string Name, ClusterAddress Source)
{
    /// <summary>Gets where the source reaches the standby. The default is the standby's member addresses.</summary>
    public ClusterAddress? Target { get; init; }

    /// <summary>Gets the prefix of the keys to copy; empty for all. A partial standby cannot be promoted.</summary>
    public ReadOnlyMemory<byte> Prefix { get; init; }

    /// <summary>Gets the arbiter for automatic failover; null for none.</summary>
    public LinkArbiter? Arbiter { get; init; }

    /// <summary>Gets whether a group that has data, such as a restored standby, may be linked. What the source lacks
    /// is saved in a <see cref="DivergenceReport"/> and then discarded. By default that fails with
    /// <see cref="LinkError.NotEmpty"/>.</summary>
    public bool DiscardDivergentWrites { get; init; }
}

/// <summary>A store in a third cluster, in which the primary holds a lease. The primary stops before the lease ends,
/// and the standby promotes itself afterwards.</summary>
/// <param name="Cluster">The third cluster.</param>
/// <param name="Store">The store. Each link uses three keys below <c>replication/arbiter/</c>.</param>
/// <param name="LeaseDuration">From 1 s to 1 hour. An outage of the arbiter this long stops writes.</param>
public sealed record LinkArbiter(ClusterAddress Cluster, string Store, TimeSpan LeaseDuration)
{
    private static readonly TimeSpan MinDefaultLag = TimeSpan.FromMinutes(1);

    /// <summary>Gets the longest period of writes that an automatic failover may lose. A standby whose lag is higher or
    /// unknown waits for the primary or an operator. The default, null, is the larger of a minute and three leases.
    /// </summary>
    /// <remarks>The period runs until the primary's lease ends, so it must be at least twice
    /// <see cref="LeaseDuration"/>. <see cref="Timeout.InfiniteTimeSpan"/> allows any loss, and reads back as
    /// <see cref="TimeSpan.MaxValue"/>.</remarks>
    public TimeSpan? MaxLag
    {
        get;

        // A node of release 0.5 refuses a negative limit.
        init => field = value == Timeout.InfiniteTimeSpan ? TimeSpan.MaxValue : value;
    }

    /// <summary>Gets the limit in effect; null for none.</summary>
    internal TimeSpan? LagLimit => MaxLag == TimeSpan.MaxValue
        ? null
        : MaxLag ?? (3 * LeaseDuration > MinDefaultLag ? 3 * LeaseDuration : MinDefaultLag);

    /// <summary>Says why a lag, which is null if unknown, rules out an automatic failover; null if it does not.
    /// </summary>
    internal string? ExcessOf(TimeSpan? lag) => LagLimit is not { } limit || lag <= limit
        ? null
        : $"the lag is {(lag is { } known ? $"{Math.Ceiling(known.TotalSeconds)} s" : "unknown")}, and the limit is "
            + $"{limit.TotalSeconds} s.";
}
