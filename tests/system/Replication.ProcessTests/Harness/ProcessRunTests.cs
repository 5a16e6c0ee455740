using Harness.Campaigns;
using Harness.Runs;
using Replication.Testing.Checkers;

namespace Replication.ProcessTests.Harness;

public sealed class ProcessRunTests
{
    [Fact]
    public async Task A_run_goes_on_until_enough_has_happened_and_leaves_history_logs_and_result()
    {
        using TemporaryDirectory directory = new("replication-run");
        List<string> lines = [];

        // Five seconds at this rate give about 700 operations.
        TestOptions options = TestOptions.Parse(
            "--nodes 3 --nemesis none --time 5 --rate 100 --seed 1 --ok-minimum 1000 --extra-time 300".Split(' '));
        TestResult result = await new TestRun(options, directory.Path, lines.Add).RunAsync();
        result.Write(Path.Combine(directory.Path, "result.json"));

        Assert.True(result.ExitCode == 0, string.Join('\n', result.Lines()));
        Assert.Contains(lines, IsAnotherRound);
        Assert.All(
            (string[])["history.jsonl", "result.json", "node1.log", "node2.log", "node3.log"],
            name => Assert.True(new FileInfo(Path.Combine(directory.Path, name)).Length > 0, name));
    }

    [Theory]
    [Trait("Size", "Full")]
    [InlineData("--ok-minimum 1000000", "valid", Validity.Unknown)]
    [InlineData("--ok-minimum 1000000 --workload lease", "valid", Validity.Unknown)]
    [InlineData("--ok-minimum 1", "invalid", Validity.Valid)]
    public async Task A_run_that_never_shows_enough_fails_after_its_extra_time(
        string options, string expect, Validity verdict)
    {
        using TemporaryDirectory directory = new("replication-run");
        List<string> lines = [];
        PlannedRun run = CampaignPlan.Parse($$"""
            {"common": "--nodes 1 --nemesis none --time 5 --extra-time 8 --seed 1",
             "runs": [{"options": "{{options}}", "expect": "{{expect}}"}]}
            """)[0];

        TestResult result = await new TestRun(run.Options, directory.Path, lines.Add).RunAsync();

        Assert.Equal(verdict, result.Verdict.Validity);
        Assert.False(run.Accepts(result));
        Assert.InRange(lines.Count(IsAnotherRound), 1, 2);
    }

    private static bool IsAnotherRound(string line) =>
        line.StartsWith("Running another round", StringComparison.Ordinal);
}
