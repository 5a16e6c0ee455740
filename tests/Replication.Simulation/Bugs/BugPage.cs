using System.Globalization;

namespace Replication.Simulation.Bugs;

/// <summary>Summarizes the table of planted bugs as a page.</summary>
internal static class BugPage
{
    private const string Head =
        """
        # Planted bugs

        This generated report shows which bugs the [simulator](simulation.md) detects. Each file in
        `tests/Replication.Simulation/Bugs/planted` patches one bug into a copy of the sources. The ordinary search,
        `find --profile mixed`, then runs from seed 1 without knowing about the bug. A patch may name another profile.

        ```sh
        dotnet run -c Release --project tests/Replication.Simulation -- bugs \
          --seconds 600 --table docs/contribute/planted-bugs.jsonl
        ```

        The command regenerates the table and this page. It exits with 0 only if every patch applies, every bug is
        found, and the unpatched code passes the same seeds. `--missing` resumes an interrupted run, `--only NAME,NAME`
        updates some rows, and `--list` prints the names. `--seconds` (300) limits a search; `--shrink-runs` (6,000)
        and `--shrink-seconds` (60) limit shrinking.

        [The table](planted-bugs.jsonl) gives each bug's description, failing seed, broken
        [rule](simulation.md#faults-and-invariants), commit, and the smallest failing run if it was shrunk.
        Search time is the CPU time per worker until the first failing seed, without the build.

        | Layer | Found | Distinct rules broken | Median search | Slowest search |
        | --- | --- | --- | --- | --- |
        """;

    /// <summary>Writes the page beside its table.</summary>
    public static void Write(
        string path, IReadOnlyDictionary<string, BugRow> rows, IReadOnlyCollection<PlantedBug> planted,
        IReadOnlyCollection<PlantedBug> equivalent)
    {
        List<string> lines =
        [
            Head.ReplaceLineEndings("\n"),
            .. planted.GroupBy(bug => bug.Layer).OrderBy(layer => layer.Key, StringComparer.Ordinal)
                .Select(layer => Summary(layer.Key, [.. layer], rows)),
            Summary("all", planted, rows),
        ];
        AddList(lines, "Not found", planted.Where(bug => rows.GetValueOrDefault(bug.Name) is { Seed: null }));
        AddList(lines, "Not searched", planted.Where(bug => !rows.ContainsKey(bug.Name)));
        AddList(lines, "Patches that cannot have an effect, with their proofs in `Bugs/equivalent`", equivalent);
        File.WriteAllText(path, string.Join('\n', lines) + "\n");
    }

    private static string Summary(
        string layer, IReadOnlyCollection<PlantedBug> bugs, IReadOnlyDictionary<string, BugRow> rows)
    {
        BugRow[] found =
        [
            .. bugs.Select(bug => rows.GetValueOrDefault(bug.Name)).OfType<BugRow>()
                .Where(row => row.Seed is not null).OrderBy(row => row.Seconds),
        ];
        int rules = found.DistinctBy(row => row.Rule).Count();
        string times = found.Length == 0 ? "|" : string.Create(
            CultureInfo.InvariantCulture, $"{found[found.Length / 2].Seconds:0.0} s | {found[^1].Seconds:0.0} s");
        return string.Create(
            CultureInfo.InvariantCulture, $"| {layer} | {found.Length} of {bugs.Count} | {rules} | {times} |");
    }

    private static void AddList(List<string> lines, string title, IEnumerable<PlantedBug> bugs)
    {
        string[] items = [.. bugs.Select(bug => $"- `{bug.Name}`: {bug.Story}")];
        if (items.Length > 0)
        {
            lines.AddRange(["", $"{title}:", "", .. items]);
        }
    }
}
