using System.Runtime.CompilerServices;

namespace Replication.Cluster.Standby;

/// <summary>Indexes the lists of a record, in which every group looks itself up. Thread-safe.</summary>
/// <remarks>A set belongs to its array, which never changes. A field of the record would be copied by <c>with</c>.
/// </remarks>
internal static class NameSets
{
    private static readonly ConditionalWeakTable<Array, HashSet<string>> Sets = [];

    public static IReadOnlySet<string> Of(string[] names) => Of(names, static name => name);

    public static IReadOnlySet<string> Of(ListedStore[] stores) => Of(stores, static store => store.Name);

    public static IReadOnlySet<string> Of(CopyGap[] gaps) => Of(gaps, static gap => gap.Store.Name);

    private static HashSet<string> Of<T>(T[] items, Func<T, string> nameOf) => Sets.GetOrAdd(
        items, static (list, name) => ((T[])list).Select(name).ToHashSet(StringComparer.Ordinal), nameOf);
}
