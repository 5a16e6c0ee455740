using System.Buffers.Binary;

namespace Replication.Storage.Tables;

/// <summary>What the manifest records of a table, segment or value file.</summary>
internal sealed record TableInfo
{
    public required long Number { get; init; }

    public required int Length { get; init; }

    /// <summary>Gets the XXH3 hash of all its bytes, computed while they were written.</summary>
    public required ulong Hash { get; init; }

    /// <summary>Gets its bytes if it is stored in the manifest; otherwise empty.</summary>
    public byte[] Inline { get; init; } = [];

    /// <summary>Gets the block that lists the index pages. A value file has none.</summary>
    public BlockHandle Root { get; init; }

    public BloomFilter Filter { get; init; }

    public byte[] FirstKey { get; init; } = [];

    public byte[] LastKey { get; init; } = [];

    /// <summary>Gets the number of rows, tombstones included.</summary>
    public long Rows { get; init; }

    public long Tombstones { get; init; }

    /// <summary>Gets the uncompressed size of its rows, with their values wherever those are.</summary>
    public long RowBytes { get; init; }

    /// <summary>Gets how many bytes of each value file its rows refer to.</summary>
    public (long File, long Bytes)[] ValueUses { get; init; } = [];

    /// <summary>Gets the mean of the history offsets in its keys if it is part of the history's index.</summary>
    public long MeanOffset { get; init; }

    public bool IsInline => Inline.Length > 0;

    public static long OffsetIn(ReadOnlySpan<byte> indexKey) =>
        indexKey.Length < sizeof(long) ? 0 : BinaryPrimitives.ReadInt64BigEndian(indexKey[^sizeof(long)..]);
}
