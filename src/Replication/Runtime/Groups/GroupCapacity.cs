namespace Replication.Runtime;

/// <summary>How many groups fit a node's memory limit. It limits creation only, so existing data always opens.
/// </summary>
internal readonly struct GroupCapacity(long limitBytes)
{
    /// <summary>What a group takes outside the shared caches and buffers.</summary>
    public const int GroupBytes = 64 << 10;

    private const int Share = 4;
    private const int MinGroups = 256;

    public long MaxGroups => Math.Max(MinGroups, limitBytes / Share / GroupBytes);

    public static long MebibytesFor(long groups) => ((groups * GroupBytes * Share) + (1 << 20) - 1) >> 20;

    /// <summary>Gets the size up to which tables stay in memory. A store has about eight small ones.</summary>
    public long InlineBytesFor(int groups) => Math.Max(1 << 10, limitBytes / 16 / 8 / Math.Max(1, groups));

    /// <summary>Explains why a creation that leaves a node with so many groups is refused; null if they fit.</summary>
    public string? Refusal(string name, long groups) => groups <= MaxGroups ? null
        : $"'{name}' cannot be created: a node would hold {groups} stores, logs and partitions, and the memory limit "
            + $"of {limitBytes >> 20} MiB has room for {MaxGroups}. Delete some, place them on more nodes, or raise "
            + $"MemoryLimitBytes (--memory-limit-bytes) to at least {MebibytesFor(groups)} MiB.";
}
