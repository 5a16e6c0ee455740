namespace Replication.Geo;

/// <summary>The copy of a store or log that the primary has deleted. It serves nothing until
/// <see cref="StandbyCluster.RestoreAsync"/> opens it. Deleting its name like a store frees it at once.</summary>
/// <param name="Name">The name under which it is kept.</param>
/// <param name="Store">The name that it had.</param>
/// <param name="Kind">What it is.</param>
/// <param name="DeletedAt">When this cluster followed the deletion.</param>
/// <param name="KeptUntil">When it is freed; null if it may have the only copy of some writes, and stays until you
/// delete it.</param>
public sealed record KeptCopy(
    string Name, string Store, GroupKind Kind, DateTimeOffset DeletedAt, DateTimeOffset? KeptUntil);
