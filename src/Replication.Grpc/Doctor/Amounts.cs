using Replication.Primitives;
using static System.FormattableString;

namespace Replication.Grpc.Doctor;

/// <summary>Formats the numbers in findings.</summary>
internal static class Amounts
{
    public static string Of(TimeSpan span) => span switch
    {
        { TotalSeconds: < 1 } => Invariant($"{span.TotalMilliseconds:0} ms"),
        { TotalMinutes: < 2 } => Invariant($"{span.TotalSeconds:0.#} s"),
        { TotalHours: < 2 } => Invariant($"{span.TotalMinutes:0} min"),
        { TotalDays: < 2 } => Invariant($"{span.TotalHours:0.#} h"),
        _ => Invariant($"{span.TotalDays:0.#} days"),
    };

    public static string Bytes(double bytes) => bytes switch
    {
        < 1 << 10 => Invariant($"{bytes:0} B"),
        < 1 << 20 => Invariant($"{bytes / (1 << 10):0.#} KiB"),
        < 1 << 30 => Invariant($"{bytes / (1 << 20):0.#} MiB"),
        _ => Invariant($"{bytes / (1 << 30):0.#} GiB"),
    };

    /// <summary>Names groups. The partitions of one store or log share an entry.</summary>
    public static string[] Stores(IEnumerable<string> groups, Func<string, bool> isPlaced) =>
    [
        .. groups.Distinct()
            .Select(group => isPlaced(group) && PartitionName.TryParse(group, out var name) ? name : new(group, 0, 0))
            .GroupBy(name => (name.Store, name.Count), name => name.Index)
            .Select(store => store.Key.Store + store.Count() switch
            {
                int count when count >= store.Key.Count => "",
                1 => $" (partition {store.First()})",
                <= 8 => $" (partitions {string.Join(", ", store.Order())})",
                int count => $" ({count} of {store.Key.Count} partitions)",
            }),
    ];

    /// <summary>Gets a name as a command's argument. One that a shell or the tool would interpret is left to the
    /// operator.</summary>
    public static string Argument(string name) =>
        name is [not '-', ..] && name.All(letter => char.IsLetterOrDigit(letter) || letter is '-' or '_' or '.' or '/')
            ? name
            : "NAME";

    public static string Nodes(IEnumerable<int> ids) =>
        ids.Order().ToArray() is var all && all.Length == 1 ? $"node {all[0]}" : $"nodes {string.Join(", ", all)}";
}
