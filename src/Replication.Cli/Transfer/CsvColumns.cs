namespace Replication.Cli.Transfer;

/// <summary>Gives every column of a table a name of its own.</summary>
internal static class CsvColumns
{
    public static string NameAt(int index) => $"column{index + 1}";

    /// <summary>Names an unnamed column after its place, and numbers a repeated name. Other names stay.</summary>
    public static string[] MakeDistinct(string[] names, StringComparer comparer)
    {
        HashSet<string> taken = new(names, comparer);
        Dictionary<string, int> counts = new(comparer);
        string[] distinct = [.. names];
        for (int i = 0; i < names.Length; i++)
        {
            if (names[i].Length > 0 && counts.TryAdd(names[i], 1))
            {
                continue;
            }

            string stem = distinct[i] = names[i].Length > 0 ? names[i] : NameAt(i);
            int count = counts.GetValueOrDefault(names[i], 1);
            while (!taken.Add(distinct[i]))
            {
                distinct[i] = $"{stem}_{++count}";
            }

            counts[names[i]] = names[i].Length > 0 ? count : 1;
        }

        return distinct;
    }
}
