using System.Buffers.Binary;

namespace Replication.Caching;

/// <summary>What the instances of a cache share about one partition.</summary>
/// <remarks>It is stored as an entry that has expired, so that readers skip it and an unused store can still become a
/// standby. Its value is six big-endian numbers, in the order of the parameters.</remarks>
/// <param name="Generation">A random number that each count replaces. Credit is valid only in its generation.</param>
/// <param name="Granted">All credit that instances have ever taken.</param>
/// <param name="Released">The part of it that the last count did not find in the store.</param>
/// <param name="TagFloor">The latest time among the tag invalidations that were merged into it; 0 for none.</param>
internal sealed record CacheLedger(long Generation, CacheSize Granted, CacheSize Released, long TagFloor)
{
    /// <summary>The start of its key after the cache's prefix. A number follows that selects the partition.</summary>
    public const string Name = "_replication-quota/";

    private const int Fields = 6;
    private const long Uncounted = long.MinValue / 2;

    /// <summary>Gets the ledger of a partition that was never counted.</summary>
    public static CacheLedger Initial { get; } = new(0, default, new(Uncounted, Uncounted), 0);

    /// <summary>Gets the revision at which it was read; 0 if it is not stored.</summary>
    public long ModRevision { get; init; }

    public long CreateRevision { get; init; }

    /// <summary>Gets an upper bound of what the partition holds, if all credit is spent.</summary>
    public CacheSize Used => Granted - Released;

    public static CacheLedger Decode(KeyValueItem item)
    {
        // The quota can be counted again, so a value that something else has written is replaced.
        CacheLedger ledger = CacheEntry.Decode(item.Value) is { Value: { Length: Fields * sizeof(long) } value }
            ? new(At(value, 0), new(At(value, 1), At(value, 2)), new(At(value, 3), At(value, 4)), At(value, 5))
            : Initial;
        return ledger with { ModRevision = item.ModRevision, CreateRevision = item.CreateRevision };

        static long At(ReadOnlyMemory<byte> value, int field) =>
            BinaryPrimitives.ReadInt64BigEndian(value.Span[(field * sizeof(long))..]);
    }

    /// <summary>Gets conditions that hold while the stored ledger has a generation, whatever is granted.</summary>
    public static TxnCondition[] RequireGeneration(byte[] key, long generation)
    {
        // Granted is not negative, so the byte after the generation is below 0xFF.
        byte[] start = Encode([generation]);
        return
        [
            TxnCondition.Value(key, TxnComparison.Greater, start),
            TxnCondition.Value(key, TxnComparison.Less, (byte[])[.. start, 0xFF]),
        ];
    }

    /// <summary>Gets how much more fits within a limit.</summary>
    public CacheSize RoomWithin(CacheSize limit) =>
        Released == Initial.Released ? default : CacheSize.Max(limit - Used, default);

    public byte[] Encode() =>
        Encode([Generation, Granted.Entries, Granted.Bytes, Released.Entries, Released.Bytes, TagFloor]);

    private static byte[] Encode(ReadOnlySpan<long> fields)
    {
        byte[] value = new byte[fields.Length * sizeof(long)];
        for (int i = 0; i < fields.Length; i++)
        {
            BinaryPrimitives.WriteInt64BigEndian(value.AsSpan(i * sizeof(long)), fields[i]);
        }

        return new CacheEntry(value, Deadline: 0).Encode();
    }
}
