using Replication.Primitives;

namespace Replication.Cli.Output;

/// <summary>Names many groups in few words, and leaves none out.</summary>
internal static class GroupNames
{
    /// <summary>Formats groups as in <c>kv, orders (partitions 0-3, 7 of 12)</c>.</summary>
    public static string Join(IEnumerable<string> groups) =>
        string.Join(", ", groups.Distinct().GroupBy(PartitionName.StoreOf, Describe));

    /// <summary>Formats one line for all groups that have the same label and reason.</summary>
    public static IEnumerable<string> ByReason(IEnumerable<(string Label, string Group, string Reason)> findings) =>
        from finding in findings
        let reason = finding.Reason.Replace(
            finding.Group, PartitionName.StoreOf(finding.Group), StringComparison.Ordinal)
        group finding.Group by (finding.Label, Reason: reason) into same
        select $"{same.Key.Label}: {Join(same)}. {same.Key.Reason}".TrimEnd();

    private static string Describe(string store, IEnumerable<string> groups)
    {
        PartitionName[] parts =
        [
            .. groups.Select(group => PartitionName.TryParse(group, out PartitionName name) ? name : default)
                .Where(name => name.Count > 0).OrderBy(name => name.Index),
        ];
        if (parts.Length == 0 || parts.Length == parts[0].Count)
        {
            return store;
        }

        // Consecutive numbers have the same distance from their position.
        IEnumerable<string> ranges = parts.Index().GroupBy(
            each => each.Item.Index - each.Index, each => each.Item.Index,
            (_, run) => run.Count() == 1 ? $"{run.First()}" : $"{run.First()}-{run.Last()}");
        return $"{store} (partition{(parts.Length == 1 ? "" : "s")} {string.Join(", ", ranges)} of {parts[0].Count})";
    }
}
