namespace Replication.Groups.Prefetching;

/// <summary>Something that an entry will probably read.</summary>
/// <param name="Key">A key; empty for none.</param>
/// <param name="Lease">A lease; 0 for none.</param>
/// <param name="EndsLease">Whether the lease's keys are needed too.</param>
internal readonly record struct RowHint(ReadOnlyMemory<byte> Key, long Lease = 0, bool EndsLease = false);

/// <summary>Knows which rows a group's entries read, and loads them into the cache. It changes no state.
/// Thread-safe.</summary>
internal interface IRowSource
{
    bool IsDiskSlow { get; }

    /// <summary>Gets how many blocks were read from disk for writes, in advance or not.</summary>
    long DiskReads { get; }

    /// <summary>Gets about how much of the cache one fetched row takes.</summary>
    long BytesPerRow { get; }

    /// <summary>Adds the rows that a payload names, without reading the disk. The payload may be malformed.</summary>
    void List(ReadOnlyMemory<byte> payload, List<RowHint> rows);

    /// <summary>Loads a row. A failed read is ignored, because applying the entry repeats it.</summary>
    /// <returns>Further rows to which it leads; null for none.</returns>
    List<RowHint>? Fetch(in RowHint row);
}
