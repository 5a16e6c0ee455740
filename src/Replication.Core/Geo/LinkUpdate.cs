namespace Replication.Geo;

/// <summary>Changes to an existing link. A property that is null keeps its setting.</summary>
/// <param name="Name">The link's name.</param>
public sealed record LinkUpdate(string Name)
{
    /// <summary>Gets where the standby reaches the primary, which may be another cluster than before. For an
    /// active-active link, these are the new addresses of one peer.</summary>
    public ClusterAddress? Source { get; init; }

    /// <summary>Gets where the primary reaches the standby.</summary>
    public ClusterAddress? Target { get; init; }

    /// <summary>Gets new addresses of the link's arbiter, which must remain the same cluster.</summary>
    public ClusterAddress? Arbiter { get; init; }

    /// <summary>Gets the new <see cref="LinkArbiter.MaxLag"/>. <see cref="Timeout.InfiniteTimeSpan"/> removes the
    /// limit.</summary>
    public TimeSpan? MaxLag { get; init; }

    /// <summary>Gets whether writes that the source lacks are saved in a <see cref="DivergenceReport"/> and then
    /// discarded. By default the update fails with <see cref="LinkError.Diverged"/> instead.</summary>
    public bool DiscardDivergentWrites { get; init; }
}
