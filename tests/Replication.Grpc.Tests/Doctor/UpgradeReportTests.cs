using Replication.Cluster.Levels;

namespace Replication.Grpc.Tests.Doctor;

public sealed class UpgradeReportTests
{
    private const string Store = "kv";

    [Fact]
    public async Task An_upgrade_that_is_not_replayed_yet_is_not_reported_as_pending()
    {
        await using TestCluster cluster = new(TestCluster.OnLoopback(2));
        await cluster.StartNodesAsync(1, 2);
        await cluster[1].ReadBarrierAsync(Store);
        await cluster[1].DisposeAsync();
        await cluster[2].DisposeAsync();

        // Without a majority, the node cannot learn that its log is committed.
        await cluster.StartNodesAsync(1);

        Assert.True(cluster[1].FindGroup(Store)!.Gate!.Format < GroupFormat.Upgraded);
        Assert.Empty(WaitsFor(cluster));
    }

    [Fact]
    public async Task A_held_upgrade_is_reported()
    {
        await using TestCluster cluster =
            new(TestCluster.OnLoopback(1)) { Define = node => node.Options.HoldUpgrade = true };

        await cluster.StartNodesAsync(1);

        await UntilAsync(() => WaitsFor(cluster) == "node 1");
    }

    private static string WaitsFor(TestCluster cluster) =>
        cluster.Transports[1].Reporter.Create(_ => true)!.Groups.Single().UpgradeWaitsFor;
}
