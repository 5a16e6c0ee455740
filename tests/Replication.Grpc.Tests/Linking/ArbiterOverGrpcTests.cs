using Replication.Geo;

namespace Replication.Grpc.Tests.Linking;

[Trait("Size", "Large")]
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

    [Fact]
    public async Task A_placed_store_arbitrates_a_forced_failover()
    {
        await using LinkedClusters<TestCluster> sites =
            await LinkedClusters.StartAsync(_ => TestCluster.StartOnLoopbackAsync(1), "kv", TimeSpan.FromSeconds(2));
        await sites.Arbiter[1].UpdateStoreAsync("kv", replicas: 1);

        Promotion promotion = await sites.Standby.LinksOf("kv").ForceFailoverAsync(LinkedClusters.Link);

        Assert.Equal(2, promotion.Epoch);
        await sites.Standby.Client.KeyValueStore("kv").PutAsync("k", "v");
        await Assert.ThrowsAsync<NotPrimaryException>(
            () => sites.Primary.Client.KeyValueStore("kv").PutAsync("k", "w"));
    }
}
