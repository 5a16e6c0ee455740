using System.Globalization;
using System.Text;

namespace Harness.Bugs;

/// <summary>The table of planted bugs as a page.</summary>
internal static class BugPage
{
    private const int ReasonMax = 160;

    private const string Head =
        """
        # Planted bugs, on real processes

        This generated report shows which bugs the harness detects. Each bug is a patch to a copy of the sources,
        from [bugs](bugs) or from the [simulator's set](../docs/contribute/planted-bugs.md).
        Patched nodes run under the row's workload and faults until a check fails. The unpatched code must not fail the
        same run. Undetected bugs stay in the table as *not found*. Bugs that need a duplicated message or an exact
        schedule are left to the simulator.

        ```sh
        dotnet run -c Release --project jepsen/harness -- bugs --table jepsen/planted-bugs.jsonl
        ```

        The command regenerates the table, and exits with 0 only if all bugs are found. `--only NAME,NAME` updates
        some rows, `--runs` (3) limits the runs for each bug, and `--output DIRECTORY` keeps reports and histories.
        [bugs/plan.json](bugs/plan.json) assigns runs to bugs. Seeds repeat operations and faults, but not scheduling.

        """;

    /// <summary>Writes the page beside its table.</summary>
    public static void Write(
        string path, IReadOnlyDictionary<string, BugRow> rows, IReadOnlyCollection<SoughtBug> sought)
    {
        StringBuilder text = new(Head.ReplaceLineEndings("\n"));
        int found = rows.Values.Count(row => row.IsFound);
        text.Append(CultureInfo.InvariantCulture, $"\n{found} of {sought.Count} found.\n\n")
            .Append("| Bug | Layer | Run | Runs | Found by | What it said | Commit |\n")
            .Append("| --- | --- | --- | --- | --- | --- | --- |\n");
        foreach (SoughtBug bug in sought)
        {
            text.Append(CultureInfo.InvariantCulture, $"| **{bug.Bug.Name}**: {bug.Bug.Story} | {bug.Bug.Layer} | ")
                .Append(CultureInfo.InvariantCulture, $"{bug.Options.Workload}, {bug.Options.NemesisText} | ")
                .Append(rows.TryGetValue(bug.Bug.Name, out BugRow? row) ? EndOf(row) : "not searched | | | |\n");
        }

        File.WriteAllText(path, text.ToString());
    }

    private static string EndOf(BugRow row) => string.Create(CultureInfo.InvariantCulture,
        $"{row.Runs} | {(row.IsFound ? row.Check : "not found")} | {Short(row.Reason)} | {row.Commit} |\n");

    private static string Short(string reason)
    {
        string text = reason.Replace('|', '/');
        return text.Length <= ReasonMax ? text : $"{text[..ReasonMax]}…";
    }
}
