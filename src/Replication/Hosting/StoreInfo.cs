using Replication.Primitives;

namespace Replication.Hosting;

/// <summary>A store or log, as <see cref="ReplicaHost.ListStoresAsync"/> shows it.</summary>
/// <param name="Name">Its name.</param>
/// <param name="Kind">Whether it is a store or a log.</param>
/// <param name="Id">Its group id, or that of its first partition. A name that is created again gets another.</param>
/// <param name="IsInCatalog">False for a group of the responding node that is defined at startup or was created per
/// node.</param>
public sealed record StoreInfo(string Name, GroupKind Kind, GroupId Id, bool IsInCatalog)
{
    /// <summary>Gets how many nodes should hold it, or each of its partitions; null if it is not placed.</summary>
    public int? Replicas { get; init; }

    /// <summary>Gets the number of partitions; null if it is not partitioned.</summary>
    public int? Partitions { get; init; }
}
