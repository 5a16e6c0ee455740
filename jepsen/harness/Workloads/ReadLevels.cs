using Replication;

namespace Harness.Workloads;

/// <summary>The levels of reads by name.</summary>
internal static class ReadLevels
{
    /// <summary>The level for which nodes need leases.</summary>
    public const string ByLease = "lease-linearizable";

    private static readonly SortedDictionary<string, ReadConsistency> Levels = new(StringComparer.Ordinal)
    {
        ["consistent-prefix"] = ReadConsistency.ConsistentPrefix,
        [ByLease] = ReadConsistency.LeaseLinearizable,
        ["linearizable"] = ReadConsistency.Linearizable,
    };

    /// <summary>Gets all names.</summary>
    public static IReadOnlyCollection<string> Names => Levels.Keys;

    /// <summary>Gets a level.</summary>
    public static ReadConsistency Of(string name) => Levels[name];
}
