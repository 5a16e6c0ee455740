using System.Text;
using Replication.Primitives;

namespace Replication.Kv;

/// <summary>Decides which partition of a store has a key, a range or a lease.</summary>
/// <remarks>The keys of one lock differ in a random suffix and must stay together. So every partition accepts such
/// keys, and the whole store routes them by the name of the lock.</remarks>
internal static class KeyOwnership
{
    public static int PartitionOf(ReadOnlySpan<byte> key, int count) => LockNameOf(key) is { IsEmpty: false } name
        ? PartitionKey.PartitionOf(
            new StringBuilder(Encoding.UTF8.GetString(name)).Replace("%2F", "/").Replace("%25", "%").ToString(), count)
        : PartitionKey.PartitionOf(key, count);

    /// <summary>Gets the partition of a range that is one key or lies within one tag; otherwise null.</summary>
    public static int? PartitionOf(KeyRange range, int count)
    {
        ReadOnlySpan<byte> first = range.From.Span;
        if (count == 1 || (!first.IsEmpty && range.IsWithin(KeyRange.Key(range.From))))
        {
            return PartitionOf(first, count);
        }

        int tagBytes = IsLockKey(first) ? 0 : PartitionKey.TagOf(first).Length;
        return tagBytes > 0 && range.IsWithin(KeyRange.Prefix(range.From[..(first.IndexOf((byte)'{') + tagBytes + 2)]))
            ? PartitionKey.PartitionOf(first, count)
            : null;
    }

    public static int PartitionOfLease(long leaseId, int count) => (int)((ulong)leaseId % (uint)count);

    public static void CheckKey(ReadOnlySpan<byte> key, PartitionName partition)
    {
        int owner = PartitionKey.PartitionOf(key, partition.Count);
        if (owner != partition.Index && LockNameOf(key).IsEmpty)
        {
            throw new ArgumentException(
                $"The key belongs to partition '{partition with { Index = owner }}', not '{partition}'. Send it there. "
                + "To keep keys in one partition, give them the same {tag}.");
        }
    }

    public static void CheckLease(long leaseId, PartitionName partition)
    {
        int owner = PartitionOfLease(leaseId, partition.Count);
        if (owner != partition.Index)
        {
            throw new ArgumentException(
                $"Lease {leaseId} belongs to partition {owner} of store '{partition.Store}', but the key to partition "
                + $"{partition.Index}. A lease cannot span partitions. Grant one in the key's partition.");
        }
    }

    /// <summary>Checks the start of a key whose remainder the store fills in with a revision.</summary>
    public static void CheckStamp(ReadOnlySpan<byte> start)
    {
        if (LockNameOf(start).IsEmpty && PartitionKey.TagOf(start).IsEmpty)
        {
            throw new ArgumentException("The stamp could move the key to another partition. Put a {tag} before it.");
        }
    }

    /// <summary>Finds a key that a store accepts, with a given start unless that has another partition's tag.</summary>
    public static byte[] AnyKey(byte[] start, PartitionName partition)
    {
        byte[] key = start;
        for (int i = 0; partition.Count > 1 && PartitionKey.PartitionOf(key, partition.Count) != partition.Index; i++)
        {
            key = [.. PartitionKey.TagOf(start).IsEmpty ? start : [], .. Encoding.ASCII.GetBytes($"{i}")];
        }

        return key;
    }

    public static bool IsLockKey(ReadOnlySpan<byte> key) =>
        key.StartsWith("_locks/"u8) || key.StartsWith("_elections/"u8);

    private static ReadOnlySpan<byte> LockNameOf(ReadOnlySpan<byte> key)
    {
        ReadOnlySpan<byte> rest = IsLockKey(key) ? key[(key.IndexOf((byte)'/') + 1)..] : default;
        return rest[..Math.Max(0, rest.IndexOf((byte)'/'))];
    }
}
