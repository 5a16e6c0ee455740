using Replication.Load;

namespace Replication.Benchmarks.Tests;

public sealed class PerformanceTablesTests
{
    private const string Report = """
        | System | Clients | Calls/s |
        | --- | ---: | ---: |
        | a | 1 | 10 |
        | a | 16 | 160 |

        | System | Clients | Ratio |
        | --- | ---: | ---: |
        | a | 1 | 2.5 |
        - Restart: 3 s.

        """;

    [Fact]
    public void The_page_shows_the_figures_of_the_stored_reports()
    {
        DirectoryInfo root = new(AppContext.BaseDirectory);
        while (!File.Exists(Path.Combine(root.FullName, "Replication.sln")))
        {
            root = root.Parent!;
        }

        Assert.Equal(Read(PerformanceTables.Page), PerformanceTables.Render(Read));

        string Read(string path) => File.ReadAllText(Path.Combine(root.FullName, path));
    }

    [Fact]
    public void A_figure_is_found_by_whole_leading_cells_and_a_column_or_by_the_start_of_a_line() =>
        Assert.Equal(
            "Before\n\n| 10 | 160 | 2.5 | 3 s |\n\nAfter\n",
            Render("| {r; a, 1; Calls/s} | {r; a, 1*; Calls/s} | {r; a, 1; Ratio} | {r; Restart} |\n"));

    [Theory]
    [InlineData("| {r; a, 2; Calls/s} |\n", "{r; a, 2; Calls/s}")]
    [InlineData("| {r; a, 1; p99} |\n", "{r; a, 1; p99}")]
    [InlineData("| {r; Failover} |\n", "{r; Failover}")]
    [InlineData("| one |\n\n| two |\n", "2 templates")]
    public void A_template_that_does_not_fit_is_named(string templates, string expected) => Assert.Contains(
        expected, Assert.Throws<FormatException>(() => Render(templates)).Message, StringComparison.Ordinal);

    private static string Render(string templates) => PerformanceTables.Render(path => path switch
    {
        PerformanceTables.Page => "Before\n\n| old |\n| table |\n\nAfter\n",
        "benchmarks/results/r.md" => Report,
        _ => templates,
    });
}
