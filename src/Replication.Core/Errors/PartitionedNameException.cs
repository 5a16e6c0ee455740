namespace Replication.Errors;

/// <summary>A call for one group named a whole partitioned store or log. It had no effect.</summary>
internal sealed class PartitionedNameException(string name, int partitions) : GroupNotFoundException(
    name,
    $"'{name}' has {partitions} partitions, and this call works on only one. Name a partition, such as "
    + $"'{name}#0/{partitions}', or use OpenPartitionedStoreAsync, OpenPartitionedLogAsync or "
    + "OpenPartitionedLinksAsync. A service registers it with AddPartitionedStore or AddPartitionedLog. Keys with the "
    + "same {tag} share a partition.")
{
    public int Partitions => partitions;
}
