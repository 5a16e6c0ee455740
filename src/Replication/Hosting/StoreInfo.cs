using Replication.Primitives;

namespace Replication.Hosting;

/// <summary>A store or log, as <see cref="ReplicaHost.ListStoresAsync"/> shows it.</summary>
/// <param name="Name">Its name.</param>
/// <param name="Kind">Whether it is a store or a log.</param>
/// <param name="Id">Its group id. A name that is deleted and created again gets another.</param>
/// <param name="IsInCatalog">False for a group of the responding node that is defined at startup or was created per
/// node.</param>
public sealed record StoreInfo(string Name, GroupKind Kind, GroupId Id, bool IsInCatalog);
