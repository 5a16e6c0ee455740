using Replication.Geo;
using Replication.Grpc.Dashboard;
using Replication.Grpc.Doctor;
using Replication.Grpc.Tests.Linking;
using Replication.Grpc.Tests.Telemetry;
using Replication.Hosting;
using static Replication.Grpc.Doctor.FindingKind;

namespace Replication.Grpc.Tests.Doctor;

[Trait("Size", "Large")]
public sealed class StandbyFindingTests : TwoSiteTest
{
    [Fact]
    public async Task A_lost_standby_is_one_finding_and_one_series()
    {
        using Measurements metrics = new(East.Id);
        Assert.Empty(metrics.Gauge(MetricNames.StandbyRole, 1));
        await PairAsync();
        await ExpectAsync(West);
        await metrics.UntilAsync(MetricNames.StandbyRpo, 1, "", seconds => seconds is > 0 and < 60);
        await metrics.UntilAsync(MetricNames.StandbyUnprotected, 1, "log copied", value => value == 0);
        await metrics.UntilAsync(MetricNames.LinkUp, 1, "kv standby true", value => value == 1);
        Assert.Equal(["primary"], metrics.Gauge(MetricNames.StandbyRole, 1).Keys);
        Assert.Equal("standby", (await ViewAsync(West)).Role);

        await West.Nodes.DisposeAsync();

        await metrics.UntilAsync(MetricNames.StandbyUp, 1, "", value => value == 0);
        Assert.Equal(2, (await ExpectAsync(East, UnreachableCluster)).Findings.Count);
        Assert.Equal("No contact", (await ViewAsync(East)).Status);

        // A restart forgets the recovery point.
        await East.Nodes.StopNodeAsync(East.Nodes[1]);
        await East.StartAsync();
        await metrics.UntilAsync(MetricNames.StandbyUp, 1, "", value => value == 0);
        Assert.Empty(metrics.Gauge(MetricNames.StandbyRpo, 1));
        Assert.Null((await ViewAsync(East)).Rpo);
    }

    [Fact]
    public async Task A_replaced_primary_is_told_to_fail_back()
    {
        await PairAsync();
        await West.Client.Standby.FailoverAsync();

        Assert.Equal(Severity.Critical, (await ExpectAsync(East, FencedCluster)).Only(FencedCluster).Severity);

        await East.Client.Standby.FailbackAsync();
        await ExpectAsync(East);
        await ExpectAsync(West);
    }

    [Fact]
    public async Task A_group_without_a_copy_is_a_finding_until_it_is_excluded()
    {
        await East.Client.CreateStoreAsync("both");
        await West.Client.CreateStoreAsync("both");
        await Site.RetryAsync(() => West.Client.Links("both").CreateActiveActiveAsync(
            new("mesh", East.Address, [new("k", MergeType.Register)]) { Target = West.Address }));
        await West.Client.Standby.CreateAsync(new(East.Address) { Target = West.Address });

        foreach (Site site in new[] { East, West })
        {
            Finding finding = (await ExpectAsync(site, UnprotectedGroup)).Only(UnprotectedGroup);
            Assert.Equal(["both"], finding.Groups);
            Assert.EndsWith("'replication standby update --exclude both'.", finding.Remedy, StringComparison.Ordinal);
        }

        await East.Client.Standby.UpdateAsync(new() { Exclude = ["both"] });
        await ExpectAsync(East);
        await ExpectAsync(West);
    }

    [Fact]
    public async Task A_copy_that_outlives_its_store_is_named_as_the_only_one()
    {
        await East.Client.CreateStoreAsync("extra");
        await East.Client.KeyValueStore("extra").PutAsync("k", "old");
        await PairAsync();
        InMemoryFileSystem image = East.Nodes.DiskOf(1).CrashClone();
        await East.Client.KeyValueStore("extra").PutAsync("only", "1", durability: WriteDurability.GeoAcked());

        // The primary goes back in time, so its deletion does not cover the copy's last write.
        await Task.WhenAll(West.Nodes.StopNodeAsync(West.Nodes[1]), East.Nodes.StopNodeAsync(East.Nodes[1]));
        East.Nodes.Disks[1] = image;
        await East.StartAsync();
        await Wait.PassesAsync(() => East.Client.DeleteStoreAsync("extra"));
        await East.Client.CreateStoreAsync("extra");
        await East.Client.KeyValueStore("extra").PutAsync("k", "new");
        await West.StartAsync();

        Finding stopped = (await ExpectAsync(West, StoppedStandby)).Only(StoppedStandby);
        Assert.Equal(["extra"], stopped.Groups);
        Assert.Contains("'replication standby failover --force'", stopped.Remedy, StringComparison.Ordinal);
        await West.Client.Standby.FailbackAsync();
        await ExpectAsync(West);
    }

    // A change of role passes through several findings.
    private static async Task<Diagnosis> ExpectAsync(Site site, params FindingKind[] kinds)
    {
        Diagnosis? last = null;
        await Wait.UntilAsync(
            async () => (last = await site.Client.ExamineAsync()).IsComplete
                && last.Findings.Select(finding => finding.Kind).ToHashSet().SetEquals([NoFaultTolerance, .. kinds]),
            () => string.Join('\n', last?.Findings.Select(finding => $"{finding.Kind}: {finding.Evidence}") ?? []));
        return last!;
    }

    private static async Task<StandbyView> ViewAsync(Site site) =>
        StandbyView.Of(await site.Client.CreateSurvey().RunAsync(Wait.Patience, default))!;

    private async Task PairAsync()
    {
        await East.Store.PutAsync("k", "v");
        await West.Client.Standby.CreateAsync(new(East.Address) { Target = West.Address });
        await Wait.UntilAsync(async () => (await East.Client.Standby.GetStatusAsync()).Groups
            .All(group => group.State == CopyState.Copied));
        await ExpectAsync(East);
    }
}
