using Replication.Geo;
using Replication.Kv;

namespace Replication.Grpc.Tests.Linking;

public sealed class ArbiterOverGrpcTests
{
    [Fact]
    public async Task The_standby_takes_over_from_a_primary_that_has_stopped()
    {
        // snippet: sites
        await using LinkedClusters<TestCluster> sites =
            await LinkedClusters.StartAsync(_ => TestCluster.StartOnLoopbackAsync(1), "kv", TimeSpan.FromSeconds(5));
        await sites.Primary.Client.KeyValueStore("kv")
            .PutAsync("k", "v", durability: WriteDurability.GeoAcked(LinkedClusters.Link));

        await sites.Primary.DisposeAsync();

        await Wait.ForAsync(
            () => sites.Standby.LinksOf("kv").GetStatusAsync(), status => status.Role == GeoRole.Primary);
        Assert.Equal("v", await sites.Standby.Client.KeyValueStore("kv").GetStringAsync("k"));
        // end
    }
}
