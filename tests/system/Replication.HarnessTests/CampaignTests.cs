using Harness.Campaigns;
using Harness.Runs;

namespace Replication.HarnessTests;

/// <summary>Short runs of the harness under each nemesis, on processes and namespaces, and its negative
/// controls.</summary>
[Collection("Clusters")]
public sealed class CampaignTests(ITestOutputHelper output)
{
    private static readonly IReadOnlyList<PlannedRun> Plan = ShortRun.PlanOf("ci.json");

    public static TheoryData<int, string> Runs(bool inCi) => ShortRun.NamesOf(Plan, inCi);

    [Fact]
    public void CI_runs_the_main_faults_and_topologies_on_this_product_with_one_control()
    {
        PlannedRun[] chosen = [.. Plan.Concat(ShortRun.PlanOf("containers.json")).Where(run => run.InCi)];
        TestOptions[] valid = [.. chosen.Where(run => run.Expect == "valid").Select(run => run.Options)];
        HashSet<string> faults =
            ["partition", "kill", "pause", "members", "power-loss", "corrupt", "disk-full", "failover", "region-cut"];
        HashSet<string> workloads = ["register", "moves", "geo", "federation", "streams"];
        HashSet<string> drivers = ["processes", "namespaces", "docker"];

        Assert.Superset(faults, valid.SelectMany(run => run.Nemeses).ToHashSet());
        Assert.Superset(workloads, valid.Select(run => run.Workload).ToHashSet());
        Assert.Superset(drivers, valid.Select(run => run.Driver).ToHashSet());
        Assert.All(chosen, run => Assert.Contains(run.Options.Driver, drivers));
        Assert.Single(chosen, run => run.Expect == "invalid");
    }

    [Theory]
    [MemberData(nameof(Runs), true)]
    public Task A_run_ends_with_the_verdict_that_it_must_have(int number, string what) =>
        ShortRun.AssertVerdictAsync(Plan[number], what, output);

    [Theory]
    [Trait("Size", "Full")]
    [MemberData(nameof(Runs), false)]
    public Task Each_further_run_ends_with_its_verdict(int number, string what) =>
        ShortRun.AssertVerdictAsync(Plan[number], what, output);
}
