using System.Buffers.Binary;

namespace Replication.Caching;

/// <summary>HybridCache's record that the entries of a tag, created up to a time, are invalid.</summary>
/// <remarks>Ending or refusing one would make those entries valid again. So they have no expiry, and when they take too
/// much of the quota, the oldest are merged into <see cref="CacheLedger.TagFloor"/>. That time then stands for every
/// tag without a record, which invalidates more entries than were asked for, but never fewer.</remarks>
internal readonly record struct TagInvalidation(byte[] Key, long ModRevision, long Time, CacheSize Size)
{
    private const string Start = "__MSFT_HCT__";

    /// <summary>Tells whether a key of the cache is that of a tag.</summary>
    public static bool IsTag(string key) => key.StartsWith(Start, StringComparison.Ordinal);

    /// <summary>Tells whether the floor stands for a key's record. The tag * also covers entries without tags.
    /// </summary>
    public static bool IsMergeable(string key) => IsTag(key) && key != $"{Start}*";

    /// <summary>Reads a record that can be merged; null for any other entry.</summary>
    public static TagInvalidation? Of(KeyValueItem item, string key, CacheEntry entry) =>
        entry.Value.Length == sizeof(long) && IsMergeable(key)
            ? new(
                item.Key.ToArray(), item.ModRevision, BinaryPrimitives.ReadInt64LittleEndian(entry.Value.Span),
                CacheSize.Of(item.Key, item.Value))
            : null;

    public static byte[] ValueOf(long time)
    {
        byte[] value = new byte[sizeof(long)];
        BinaryPrimitives.WriteInt64LittleEndian(value, time);
        return value;
    }

    /// <summary>Chooses the oldest records once all exceed a quarter of a quota, so that an eighth remains.</summary>
    public static TagInvalidation[] ChooseToMerge(List<TagInvalidation> records, CacheSize quota)
    {
        CacheSize left = records.Aggregate(default(CacheSize), (sum, record) => sum + record.Size);
        if ((quota / 4).Covers(left))
        {
            return [];
        }

        TagInvalidation[] oldestFirst = [.. records.OrderBy(record => record.Time)];
        int count = 0;
        while (!(quota / 8).Covers(left))
        {
            left -= oldestFirst[count++].Size;
        }

        return oldestFirst[..count];
    }
}
