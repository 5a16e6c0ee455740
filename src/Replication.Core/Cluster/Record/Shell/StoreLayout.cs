using Replication.Primitives;
using Replication.Storage.Identity;

namespace Replication.Hosting;

/// <summary>How a store or log is spread over the cluster's nodes. The default is one group on every node.
/// Only <see cref="Replicas"/> can change later, with <c>UpdateStoreAsync</c>.</summary>
public sealed record StoreLayout
{
    internal const int DefaultReplicas = 3;
    internal const int MaxReplicas = 9;

    /// <summary>Gets how many nodes hold the store, or each partition of it, from 1 to 9.</summary>
    /// <value>By default all nodes. With <see cref="Partitions"/> it is 3; a smaller cluster starts with fewer, and
    /// adds the rest as nodes join.</value>
    public int? Replicas { get; init; }

    /// <summary>Gets the number of partitions, from 1 to 1,024; null if the store is not partitioned.</summary>
    public int? Partitions { get; init; }

    /// <summary>Gets what the new store is a restored copy of.</summary>
    internal RestoreOrigin? Origin { get; init; }

    internal bool IsPlaced => Replicas is not null || Partitions is not null;

    internal int? WantedReplicas => IsPlaced ? Replicas ?? DefaultReplicas : null;

    /// <exception cref="ArgumentException">A store of this name cannot have the layout.</exception>
    internal static void Check(string name, StoreLayout layout)
    {
        ArgumentNullException.ThrowIfNull(layout);
        string? problem = layout switch
        {
            { Replicas: < 1 or > MaxReplicas } => $"Replicas is {layout.Replicas}; it must be 1 to {MaxReplicas}.",
            { Partitions: < 1 or > PartitionName.MaxCount } =>
                $"Partitions is {layout.Partitions}; it must be 1 to {PartitionName.MaxCount}.",
            { Partitions: not null } when name.Length > PartitionName.MaxStoreLength =>
                $"The name has {name.Length} characters; with partitions it may have {PartitionName.MaxStoreLength}.",
            _ => null,
        };
        if (problem is not null)
        {
            throw new ArgumentException(problem, nameof(layout));
        }
    }

    /// <summary>Tells whether an existing store has this layout.</summary>
    internal bool Matches(StoreInfo store) => Partitions == store.Partitions && WantedReplicas == store.Replicas;
}
