using Replication.Storage.Identity;

namespace Replication.Catalog;

/// <summary>The creation or the removal of a store or log, or an epoch floor.</summary>
/// <param name="Group">The group, as each node records it.</param>
/// <param name="Incarnation">The cluster's incarnation at the time. Its founders are void in any later one. It is 0 if
/// the proposer joined over a transport that does not tell it.</param>
internal sealed record CatalogChange(GroupRecord Group, int Incarnation)
{
    /// <summary>Gets how many nodes should hold a placed group, which starts on its founders; otherwise 0.</summary>
    public int Replicas { get; init; }
}
