namespace Replication.Caching;

/// <summary>An amount in both units of the cache's quota.</summary>
internal readonly record struct CacheSize(long Entries, long Bytes)
{
    public static CacheSize operator +(CacheSize left, CacheSize right) =>
        new(left.Entries + right.Entries, left.Bytes + right.Bytes);

    public static CacheSize operator -(CacheSize left, CacheSize right) =>
        new(left.Entries - right.Entries, left.Bytes - right.Bytes);

    public static CacheSize operator /(CacheSize size, int parts) => new(size.Entries / parts, size.Bytes / parts);

    public static CacheSize Of(ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> stored) =>
        new(1, key.Length + stored.Length);

    public static CacheSize Min(CacheSize left, CacheSize right) =>
        new(Math.Min(left.Entries, right.Entries), Math.Min(left.Bytes, right.Bytes));

    public static CacheSize Max(CacheSize left, CacheSize right) =>
        new(Math.Max(left.Entries, right.Entries), Math.Max(left.Bytes, right.Bytes));

    public bool Covers(CacheSize other) => Entries >= other.Entries && Bytes >= other.Bytes;
}
