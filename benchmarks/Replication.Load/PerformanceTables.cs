using System.CommandLine;
using System.Text.RegularExpressions;

namespace Replication.Load;

/// <summary>Fills the tables of the performance page with figures from the stored reports.</summary>
/// <remarks>benchmarks/performance-tables.txt has the templates and describes their syntax.</remarks>
public static partial class PerformanceTables
{
    public const string Page = "docs/reference/performance.md";

    public static Command Define()
    {
        Command command = new("tables", $"Rewrites the tables of {Page}. Run it in the repository's root.");
        command.SetAction(_ =>
        {
            try
            {
                File.WriteAllText(Page, Render(File.ReadAllText));
                return 0;
            }
            catch (Exception e) when (e is FormatException or IOException)
            {
                Console.Error.WriteLine(e.Message);
                return 2;
            }
        });
        return command;
    }

    /// <summary>Returns the page with each table replaced by the template in the same position.</summary>
    /// <param name="read">Reads a file, given its path from the repository's root.</param>
    /// <exception cref="FormatException">The templates do not fit the page or a report.</exception>
    public static string Render(Func<string, string> read)
    {
        string page = read(Page);
        Queue<Match> templates = new(Table().Matches(read("benchmarks/performance-tables.txt")));
        if (Table().Count(page) is var tables && tables != templates.Count)
        {
            throw new FormatException($"{Page} has {tables} tables, but there are {templates.Count} templates.");
        }

        return Table().Replace(page, _ => Figure().Replace(templates.Dequeue().Value, figure =>
        {
            string report = read($"benchmarks/results/{figure.Groups["report"]}.md");
            string start = figure.Groups["start"].Value;
            return (figure.Groups["column"] is { Success: true } column
                    ? FindCell(report, start, column.Value)
                    : FindLine(report, start))
                ?? throw new FormatException($"The report has no figure for {figure}. Update the template.");
        }));
    }

    private static string? FindCell(string report, string start, string column) =>
    (
        from table in Table().Matches(report)
        let rows = table.Value.TrimEnd().Split('\n').Select(CellsOf).ToArray()
        let index = Array.IndexOf(rows[0], column)
        where index >= 0
        from row in rows
        let prefix = start.EndsWith('*') ? start[..^1] : $"{start},"
        where $"{string.Join(", ", row)},".StartsWith(prefix, StringComparison.Ordinal)
        select row[index]
    ).LastOrDefault();

    private static string[] CellsOf(string row) => row.Trim('|').Split('|', StringSplitOptions.TrimEntries);

    private static string? FindLine(string report, string start) => report.Split('\n')
        .LastOrDefault(line => line.StartsWith($"- {start}", StringComparison.Ordinal))?[(start.Length + 2)..]
        .Trim(' ', ':', '.');

    [GeneratedRegex(@"(^\|.*\n)+", RegexOptions.Multiline)]
    private static partial Regex Table();

    [GeneratedRegex(@"\{(?<report>[\w-]+); (?<start>[^;}]+)(; (?<column>[^}]+))?\}")]
    private static partial Regex Figure();
}
