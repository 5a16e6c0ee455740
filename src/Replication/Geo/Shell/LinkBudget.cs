using System.Collections.Concurrent;
using Replication.Groups.Resources;

namespace Replication.Geo.Shell;

/// <summary>The memory for what all links of a node send, or for what they receive. Thread-safe.</summary>
/// <param name="maxBytes">The total.</param>
/// <param name="maxClusterBytes">The most for one other cluster, so that a slow one leaves room for the rest.</param>
internal sealed class LinkBudget(long maxBytes, long maxClusterBytes)
{
    private readonly ConcurrentDictionary<Guid, MemoryLane> _clusters = new(1, 0);

    public static LinkBudget Unlimited => new(long.MaxValue, long.MaxValue);

    public MemoryLane Total { get; } = new(maxBytes, int.MaxValue);

    /// <summary>Creates an empty reservation.</summary>
    public LinkReservation For(Guid? cluster) =>
        new(_clusters.GetOrAdd(cluster ?? Guid.Empty, _ => new(maxClusterBytes, int.MaxValue)), Total);
}
