using Harness.Campaigns;
using Harness.Nemeses;
using Harness.Snapshots;
using Harness.Workloads;
using Replication.Simulation.Bugs;

namespace Replication.ProcessTests.Harness;

public sealed class CampaignTests
{
    [Fact]
    public void A_plan_joins_common_options_and_those_of_each_run()
    {
        IReadOnlyList<PlannedRun> runs = CampaignPlan.Parse("""
            {"common": "--nodes 3 --time 20", "runs": [
              {"options": "--workload set --seed 1", "ci": true},
              {"options": "--workload set --level consistent-prefix --seed 2", "expect": "invalid"}]}
            """);
        Assert.Equal(["valid", "invalid"], runs.Select(run => run.Expect));
        Assert.Equal([true, false], runs.Select(run => run.InCi));
        Assert.Equal([false, true], runs.Select(run => run.Options.UntilInvalid));
        Assert.All(runs, run => Assert.Equal((3, 20), (run.Options.Nodes, run.Options.Seconds)));
    }

    [Fact]
    public void The_parts_of_a_plan_hold_each_run_once_and_none_is_empty()
    {
        IReadOnlyList<PlannedRun> runs = CampaignPlan.Parse(
            """{"runs": [{"options": "--seed 1"}, {"options": "--seed 2"}, {"options": "--seed 3"}]}""");
        Assert.Equal([runs[0], runs[2]], CampaignPlan.Part(runs, "1/2"));
        Assert.Equal([runs[1]], CampaignPlan.Part(runs, "2/2"));
        Assert.All((string[])["0/2", "3/2", "4/4", "1/0", "1", "a/b"], part =>
            Assert.Throws<FormatException>(() => CampaignPlan.Part(runs, part)));
    }

    [Fact]
    public void The_plans_of_the_repository_can_be_run_and_the_long_ones_leave_nothing_out()
    {
        string folder = Path.Combine(SourceCopy.FindRepository(AppContext.BaseDirectory), "jepsen", "campaigns");
        Assert.All(Directory.EnumerateFiles(folder, "*.json"), path => Assert.NotEmpty(CampaignPlan.Read(path)));

        IReadOnlyList<string> Nemeses(params string[] files) =>
        [
            .. files.SelectMany(file => CampaignPlan.Read(Path.Combine(folder, file)))
                .Where(run => WorkloadTable.Names.Contains(run.Options.Workload))
                .SelectMany(run => run.Options.Nemeses).Distinct().Order(StringComparer.Ordinal),
        ];
        Assert.Equal(NemesisTable.Names, Nemeses("ci.json", "containers.json"));
        Assert.Equal(NemesisTable.Names, Nemeses("single.json"));
        PlannedRun[] full =
        [
            .. CampaignPlan.Read(Path.Combine(folder, "single.json")),
            .. CampaignPlan.Read(Path.Combine(folder, "combined.json")),
        ];
        Assert.True(full.Length >= 60);
        Assert.All(full, run => Assert.True(run.Options is { Nodes: 5, Seconds: >= 60, OkMinimum: >= 5000 }));
        Assert.All((string[])["processes", "namespaces", "docker"], driver => Assert.Equal(WorkloadTable.Names, full
            .Where(run => run.Options.Driver == driver).Select(run => run.Options.Workload).Distinct().Order()));
    }

    [Theory]
    [InlineData("{", "can't be read")]
    [InlineData("{}", "no runs")]
    [InlineData("""{"runs": [null]}""", "Run 1 is null")]
    [InlineData("""{"runs": [{"options": "--nodes 3", "expected": "invalid"}]}""", "'expected'")]
    [InlineData("""{"runs": [{"options": "--nodes 3"}, {"options": "--nodes 0"}]}""", "Run 2: --nodes")]
    [InlineData("""{"runs": [{"options": "--nodes 3", "expect": "luck"}]}""", "expect is \"luck\"")]
    public void A_plan_that_can_not_be_run_is_refused(string json, string words) => Assert.Contains(
        words, Assert.Throws<FormatException>(() => CampaignPlan.Parse(json)).Message, StringComparison.Ordinal);

    [Fact]
    public void The_page_of_a_campaign_counts_faults_by_kind()
    {
        using TemporaryDirectory directory = new("replication-campaign");
        CampaignSummary.Write([Row("001-set"), Row("002-set")], "plans/some.json", directory.Path);
        string page = File.ReadAllText(Path.Combine(directory.Path, "summary.md"));
        Assert.Contains("# Campaign some,", page, StringComparison.Ordinal);
        Assert.Contains("- Commit: 0123abc\n", page, StringComparison.Ordinal);
        Assert.Contains("- Faults that had an effect: kill 4, pause 2\n", page, StringComparison.Ordinal);
        Assert.Contains("- Partitions among them: halves 4, one-way 2\n", page, StringComparison.Ordinal);
        Assert.Contains("- Snapshots: 8 installed; hits: 6 in a transfer, 4 in an installation, 2 afterwards\n", page,
            StringComparison.Ordinal);
        Assert.Contains("| 002-set | docker | set | kill 2, pause 1 | valid | valid | 5000 |", page,
            StringComparison.Ordinal);
        Assert.StartsWith("2 runs, 2 as expected, 0 unknown; 10000 operations, 6 faults", page.Split("\n\n")[1],
            StringComparison.Ordinal);
    }

    private static CampaignRow Row(string directory) => new()
    {
        Directory = directory,
        Command = "command",
        Commit = "0123abc",
        Driver = "docker",
        Workload = "set",
        Nemesis = "kill,pause,kill", // The page must list a repeated fault once.
        Expect = "valid",
        Verdict = "valid",
        IsExpected = true,
        Reason = "",
        Ok = 5000,
        Snapshots = new SnapshotCount(4, 3, 2, 1),
        Faults = new SortedDictionary<string, int> { ["kill"] = 2, ["pause"] = 1 },
        Struck = ["halves 1 2 | 3 4 5", "flap halves 3 1 | 2 4 5", "one-way 2 to 3", "kill 1"],
    };

    [Fact]
    public void A_campaign_goes_on_after_the_runs_that_are_known()
    {
        using TemporaryDirectory directory = new("replication-campaign");
        CampaignRow row = Row("001-set");
        CampaignSummary.Write([row, Row("002-set")], "plan.json", directory.Path);
        CampaignRow read = Assert.Single(CampaignSummary.ReadBefore(directory.Path, "2"));
        Assert.Equal(row with { Faults = read.Faults, Struck = read.Struck }, read);
        Assert.Equal(row.Faults, read.Faults);
        Assert.Equal(row.Struck, read.Struck);
        Assert.Throws<FormatException>(() => CampaignSummary.ReadBefore(directory.Path, "4"));
    }
}
