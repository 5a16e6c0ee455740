namespace Replication.Parsing;

/// <summary>Suggests the name that a user probably meant.</summary>
internal static class Spelling
{
    // A comparison takes time and memory by the product of the lengths.
    private const int MaxChars = 100;

    /// <summary>Returns " (did you mean NAME?)", or an empty string if no name is close.</summary>
    public static string Hint(string typed, IEnumerable<string> names)
    {
        string word = typed.Length <= MaxChars ? Letters(typed) : "";
        int limit = word.Length < 6 ? 1 : 2;
        string? closest = (
            from name in names
            where name.Length <= MaxChars
            let candidate = Letters(name)
            where word.Length > 1 && word.Length <= candidate.Length + limit
            let distance = Distance(word, candidate)
            where distance <= limit || (word.Length > 2 && candidate.StartsWith(word, StringComparison.Ordinal))
            orderby candidate.StartsWith(word, StringComparison.Ordinal) descending, distance
            select name).FirstOrDefault();
        return closest is null ? "" : $" (did you mean {closest}?)";
    }

    private static string Letters(string name) => string.Concat(name.Where(char.IsLetterOrDigit)).ToUpperInvariant();

    // Edit distance, in which swapping two adjacent letters is one edit.
    private static int Distance(string a, string b)
    {
        int[,] edits = new int[a.Length + 1, b.Length + 1];
        for (int i = 0; i <= a.Length; i++)
        {
            for (int j = 0; j <= b.Length; j++)
            {
                edits[i, j] = i == 0 || j == 0 ? i + j : Math.Min(
                    Math.Min(edits[i - 1, j], edits[i, j - 1]) + 1,
                    edits[i - 1, j - 1] + (a[i - 1] == b[j - 1] ? 0 : 1));
                if (i > 1 && j > 1 && a[i - 1] == b[j - 2] && a[i - 2] == b[j - 1])
                {
                    edits[i, j] = Math.Min(edits[i, j], edits[i - 2, j - 2] + 1);
                }
            }
        }

        return edits[a.Length, b.Length];
    }
}
