using System.Globalization;
using Replication.Primitives;

namespace Replication;

/// <summary>Parses read levels as people type them in configuration and on the command line.</summary>
internal static class ConsistencyText
{
    public static ReadConsistency Parse(string text, int maxFallbacks)
    {
        ArgumentNullException.ThrowIfNull(text);
        ReadConsistency[] levels = Array.ConvertAll(text.Split(',', StringSplitOptions.TrimEntries), ParseLevel);
        return levels.Length <= maxFallbacks + 1
            ? levels[0].WithFallback(levels.AsSpan(1))
            : throw new FormatException($"'{Excerpt.Of(text)}' has more than {maxFallbacks} fallback levels.");
    }

    private static ReadConsistency ParseLevel(string text)
    {
        string[] parts = text.ToUpperInvariant().Split([':', '='], 2, StringSplitOptions.TrimEntries);
        parts[0] = string.Concat(parts[0].Where(letter => letter is not ('-' or '_' or ' ')));
        return parts switch
        {
            ["LINEARIZABLE"] => ReadConsistency.Linearizable,
            ["LEASE" or "LEASELINEARIZABLE"] => ReadConsistency.LeaseLinearizable,
            ["BOUNDED" or "BOUNDEDSTALENESS", .. var bound] => ReadConsistency.BoundedStaleness(Bound(bound, text)),
            ["SNAPSHOT" or "SNAPSHOTNEWEST", .. var bound] => ReadConsistency.SnapshotNewest(Bound(bound, text)),
            ["SESSION"] => ReadConsistency.Session(),
            ["PREFIX" or "CONSISTENTPREFIX"] => ReadConsistency.ConsistentPrefix,
            ["EVENTUAL"] => ReadConsistency.Eventual,
            _ => throw new FormatException(
                $"'{Excerpt.Of(text)}' is not a consistency level. Use linearizable, lease, bounded:2s, "
                + "snapshot:2s, session, "
                + "prefix or eventual."),
        };
    }

    private static TimeSpan Bound(string[] argument, string text)
    {
        string bound = string.Concat(argument);
        int unitAt = Math.Max(0, bound.AsSpan().IndexOfAnyInRange('A', 'Z'));
        double unit = bound[unitAt..] switch { "MS" => 1, "S" => 1e3, "M" => 6e4, "H" => 36e5, "D" => 864e5, _ => 0 };
        double milliseconds =
            bound.AsSpan().Count(':') == 2 && TimeSpan.TryParseExact(bound, "c", null, out TimeSpan span)
                ? span.TotalMilliseconds
                : double.TryParse(bound.AsSpan(0, unitAt), CultureInfo.InvariantCulture, out double count)
                    ? count * unit
                    : 0;
        return milliseconds is >= 1 and <= 365 * 864e5
            ? TimeSpan.FromMilliseconds(milliseconds)
            : throw new FormatException(
                $"'{Excerpt.Of(text)}' needs a staleness bound with a unit, from 1ms to 365d, as in bounded:2s.");
    }
}
