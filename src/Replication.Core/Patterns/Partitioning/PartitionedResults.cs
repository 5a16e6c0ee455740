namespace Replication;

/// <summary>Consecutive whole revisions of one partition. Batches of different partitions have no order.</summary>
/// <param name="Partition">The partition to which the changes and their revisions belong.</param>
/// <param name="Changes">The changes in revision order; empty if only the position is new.</param>
/// <param name="Position">Where to resume the watch after this batch. Save it even if there are no changes.</param>
public sealed record PartitionedChangeBatch(
    int Partition, IReadOnlyList<KeyValueChange> Changes, PartitionedPosition Position)
{
    /// <summary>Gets the partition's own batch; null for the first batch of a watch.</summary>
    internal ChangeBatch? Source { get; init; }
}

/// <summary>A record of a partitioned log. Records of different partitions have no order.</summary>
/// <param name="Partition">The partition.</param>
/// <param name="Record">The record, with its position in that partition.</param>
/// <param name="Position">Where to resume reading the whole log after this record.</param>
public readonly record struct PartitionedRecord(int Partition, LogRecord Record, PartitionedPosition Position);
