using KvProcesses.Processes;
using Replication.Geo;
using Replication.ProcessTests.Support;

namespace Replication.ProcessTests.Clusters;

public sealed class ArbiterTests
{
    [Fact]
    public async Task The_standby_takes_over_from_a_primary_that_was_killed()
    {
        await using LinkedClusters<NodeCluster> sites = await LinkedClusters.StartAsync(
            _ => NodeCluster.StartAsync(new NodeClusterOptions { Nodes = 1 }), "kv", TimeSpan.FromSeconds(5));
        await sites.Primary.Client.Store.PutAsync("k", "v", durability: WriteDurability.GeoAcked(LinkedClusters.Link));

        await sites.Primary.KillAllAsync();

        await ForAsync(() => sites.Standby.LinksOf("kv").GetStatusAsync(), status => status.Role == GeoRole.Primary);
        Assert.Equal("v", await sites.Standby.GetAsync("k"));
    }
}
