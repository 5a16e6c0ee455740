namespace Replication.Geo;

/// <summary>A link over which two or three clusters all write some prefixes of a store, and merge their writes.
/// </summary>
/// <param name="Name">1 to 64 letters, digits, '-', '_' or '.'.</param>
/// <param name="Source">The other cluster, or any cluster that already has the link.</param>
/// <param name="Rules">1 to 64 prefixes, the same in every cluster. The longest matching prefix decides.</param>
public sealed record ActiveActiveLink(string Name, ClusterAddress Source, IReadOnlyList<MergeRule> Rules)
{
    /// <summary>Gets where the other clusters reach this one. The default is its member addresses.</summary>
    public ClusterAddress? Target { get; init; }

    /// <summary>Gets how long a delete is remembered for a cluster that has not acknowledged it. That cluster must
    /// then be seeded again. From 1 s to 365 days, and the same in every cluster; the default is 7 days.</summary>
    public TimeSpan MaxAbsence { get; init; } = TimeSpan.FromDays(7);
}

/// <summary>Declares how the keys of a prefix merge.</summary>
/// <param name="Prefix">Up to 256 characters, matched as UTF-8; empty for all keys.</param>
/// <param name="Type">How they merge.</param>
public sealed record MergeRule(string Prefix, MergeType Type)
{
    /// <inheritdoc/>
    public override string ToString() => $"{Prefix}={Type.ToString().ToLowerInvariant()}";
}

/// <summary>How concurrent writes to a key merge. The numbers are part of the format.</summary>
public enum MergeType
{
    /// <summary>The put or delete with the latest timestamp wins. The other goes to the conflict log.</summary>
    Register = 0,

    /// <summary>Increments add up. A delete removes only the increments that its cluster had seen.</summary>
    Counter = 1,

    /// <summary>Each key is a member, with an empty value. A put wins over a concurrent delete.</summary>
    Set = 2,
}

/// <summary>A store's active-active link. Each peer has an entry in <see cref="GeoStatus.Links"/>.</summary>
/// <param name="Name">The link's name.</param>
/// <param name="Rules">The merged prefixes.</param>
/// <param name="Conflicts">How many conflicts this cluster has logged, including discarded ones.</param>
/// <param name="Tombstones">How many deleted keys it still remembers.</param>
public sealed record ActiveActiveStatus(string Name, IReadOnlyList<MergeRule> Rules, long Conflicts, long Tombstones);

/// <summary>Two concurrent writes to a register.</summary>
/// <param name="Id">Counts this cluster's conflicts from 1.</param>
/// <param name="Key">The key.</param>
/// <param name="Winner">The write that was kept.</param>
/// <param name="Loser">The write that was discarded.</param>
public sealed record MergeConflict(long Id, ReadOnlyMemory<byte> Key, ConflictingWrite Winner, ConflictingWrite Loser);

/// <summary>One side of a <see cref="MergeConflict"/>.</summary>
/// <param name="ClusterId">The cluster that accepted the write.</param>
/// <param name="Timestamp">Its timestamp.</param>
/// <param name="Value">The value; empty for a delete.</param>
/// <param name="IsDelete">Whether it deleted the key.</param>
public sealed record ConflictingWrite(
    Guid ClusterId, HybridTimestamp Timestamp, ReadOnlyMemory<byte> Value, bool IsDelete)
{
    /// <summary>Gets whether <see cref="Value"/> is only the first 1 MiB of a larger value.</summary>
    public bool IsTruncated { get; init; }
}
