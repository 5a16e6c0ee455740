using Replication.Load.Page;
using Replication.Load.Systems;
using Replication.TestSupport;

namespace Replication.Benchmarks.Tests;

public class PageTests
{
    private const string Page = "Before\n<!-- generated: source --><!-- end -->\nBetween\n"
        + "<!-- generated: etcd -->\nstale\n<!-- end -->\nAfter";

    private readonly PageResults _results = new(new()
    {
        ["reads"] = new("commit a", 0, new() { ["get/replication"] = [10, 40, 90], ["get/etcd"] = [5, 4, 30] }),
        ["shell"] = new("commit b", 0, new() { ["shell/replication"] = [10], ["shell/etcd"] = [20] }),
    });

    [Theory]
    [InlineData("| Gets/s, 256 clients | 40 | 5 | 3.00 | 2.00 to 10.00 |")]
    [InlineData("shell, ms | 10 | 20 | 2.00 |")]
    [InlineData("| Puts/s, 1 client | not measured |")]
    [InlineData("commit a (reads)")]
    [InlineData("commit b (shell)")]
    public void The_page_shows_per_pass_ratios_gaps_and_mixed_commits(string expected) =>
        Assert.Contains(expected, PageText.Render(Page, _results), StringComparison.Ordinal);

    [Fact]
    public void Stored_results_replace_only_the_marked_blocks()
    {
        using TemporaryDirectory folder = new("replication-page-test");
        string path = Path.Combine(folder.Path, "results.json");
        _results.Save(path);
        string page = PageText.Render(Page, _results);

        Assert.Equal(page, PageText.Render(page, PageResults.Load(path)));
        Assert.Matches("(?s)^Before.*Between.*After$", page);
        Assert.DoesNotContain("stale", page, StringComparison.Ordinal);
    }

    [Fact]
    public void Each_ratio_is_compared_with_its_target() =>
        Assert.Matches("Gets.*MISSED.*\n.*shell.*met", PageText.Targets(_results));

    [Fact]
    public void A_standby_is_compared_with_its_primary()
    {
        PageResults results = new(new()
        {
            ["standby-log"] = new("commit a", 0, new()
            {
                ["standby-log/rpo/replication"] = [2.5],
                ["standby-log/writes/replication"] = [100],
                ["standby-log/backlog/replication"] = [80],
                ["standby-log/copy/replication"] = [40],
            }),
        });

        Assert.Contains(
            "| Log | 100 | 80 | 0.80 | 40 | 0.50 | 2.50 |",
            PageText.Render("<!-- generated: standby --><!-- end -->", results), StringComparison.Ordinal);
        Assert.Matches("backlog.*met.*\n.*first copy.*MISSED.*\n.*RPO.*MISSED", PageText.Targets(results));
    }

    [Fact]
    public void Cpu_time_is_per_byte_and_the_last_release_is_printed_but_not_on_the_page()
    {
        Dictionary<string, List<double>> samples = [];
        foreach ((string system, double rate) in new[] { ("replication", 300), ("baseline", 200), ("valkey", 100) })
        {
            samples[$"append/{system}"] = [rate];
            samples[$"append/{system}/cpu"] = [768 / rate];
            samples[$"append/{system}/client-cpu"] = [0.512];
        }

        PageResults results = new(new() { ["streams"] = new("commit a", 0, samples) });
        string page = PageText.Render("<!-- generated: streams --><!-- end -->", results);

        Assert.Contains("| 256-byte appends | 10.0 + 2.0 | 30.0 + 2.0 |", page, StringComparison.Ordinal);
        Assert.DoesNotContain("release", page, StringComparison.OrdinalIgnoreCase);
        Assert.Matches(
            @"(?s)Valkey \| 3.00.*last release \| 1.50 .* 2 \| MISSED.* 15.0 \+ 2.0", PageText.Targets(results));
    }

    [Theory]
    [InlineData("replication")]
    [InlineData("Replication.Cli.dll")]
    public void A_build_is_found_in_its_folder(string name)
    {
        using TemporaryDirectory folder = new("replication-page-test");
        string program = Path.Combine(folder.Path, name);
        Assert.Throws<FormatException>(() => ServerProcess.Find(folder.Path));
        File.WriteAllText(program, "");

        Assert.Equal(program, ServerProcess.Find(folder.Path));
        Assert.Equal(program, ServerProcess.Find(program));
    }
}
