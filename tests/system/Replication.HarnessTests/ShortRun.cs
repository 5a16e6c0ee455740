using Harness.Campaigns;
using Harness.Runs;

namespace Replication.HarnessTests;

/// <summary>A run of a campaign as a test.</summary>
internal static class ShortRun
{
    /// <summary>Reads a plan that stands beside the tests.</summary>
    public static IReadOnlyList<PlannedRun> PlanOf(string name) =>
        CampaignPlan.Read(Path.Combine(AppContext.BaseDirectory, name));

    /// <summary>Gets the runs that a plan marks for CI, or all the others, each with a name.</summary>
    public static TheoryData<int, string> NamesOf(IReadOnlyList<PlannedRun> plan, bool inCi)
    {
        TheoryData<int, string> runs = [];
        for (int i = 0; i < plan.Count; i++)
        {
            TestOptions options = plan[i].Options;
            if (plan[i].InCi == inCi)
            {
                runs.Add(i, $"{options.Driver} {options.Workload} {options.NemesisText}, {plan[i].Expect}");
            }
        }

        return runs;
    }

    /// <summary>Makes a run and asserts that its verdict is the expected one.</summary>
    public static async Task<TestResult> AssertVerdictAsync(PlannedRun run, string what, ITestOutputHelper output)
    {
        using TemporaryDirectory directory = new("replication-harness");
        TestResult result = await new TestRun(run.Options, directory.Path, output.WriteLine).RunAsync();
        bool isExpected = run.Accepts(result);
        directory.Keep = !isExpected;
        Assert.True(isExpected, string.Join('\n', [what, directory.Path, .. result.Lines()]));
        return result;
    }
}
