using Harness.Runs;
using Harness.Soak;
using KvProcesses.Processes;
using Replication.Testing.Checkers;

namespace Replication.HarnessTests;

[Collection("Clusters")]
public sealed class OperationsTests(ITestOutputHelper output)
{
    [Fact]
    public async Task A_secure_cluster_gets_a_new_node_from_the_doctor_and_then_a_new_store()
    {
        TestOptions options =
            TestOptions.Parse(["--workload", "operations", "--nemesis", "replace-node,deploy", "--seed", "2"]);

        TestResult result =
            await ShortRun.AssertVerdictAsync(new(options, "valid", InCi: true), options.Command, output);

        Assert.NotEmpty(result.Availability);
        Assert.All(result.Availability, step => Assert.NotNull(step.Recovery));
    }

    [Fact]
    [Trait("Size", "Full")]
    public async Task A_service_loses_its_region_fails_back_and_gets_a_report_of_its_lost_orders()
    {
        TestOptions options =
            TestOptions.Parse(["--workload", "disasters", "--nemesis", "lose-primary", "--seed", "1"]);

        TestResult result =
            await ShortRun.AssertVerdictAsync(new(options, "valid", InCi: true), options.Command, output);

        Assert.Matches(
            @" [1-9]\d* were lost and reported", result.Verdicts.Single(each => each.Check == "orders").Verdict.Reason);
    }

    [Fact]
    [Trait("Size", "Full")]
    public async Task Every_client_of_the_soak_test_works_and_every_series_is_measured()
    {
        using TemporaryDirectory directory = new("replication-soak");

        IReadOnlyList<NamedVerdict> verdicts =
            await SoakRun.RunAsync(ToolProgram.Location, directory.Path, TimeSpan.FromMinutes(1), default);

        Assert.True(verdicts[0] is { Check: "clients", Verdict.Validity: Validity.Valid }, $"{verdicts[0]}");
        Assert.Equal((4 * 4) + 3, verdicts.Count(named => named.Verdict.Validity == Validity.Unknown));
    }
}
