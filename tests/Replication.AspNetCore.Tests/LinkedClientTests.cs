using Microsoft.Extensions.Hosting;

namespace Replication.AspNetCore.Tests;

public sealed class LinkedClientTests : Applications
{
    [Fact]
    public async Task An_injected_store_writes_to_the_linked_cluster_if_that_is_the_primary()
    {
        IHost[] sites = await Task.WhenAll(StartSiteAsync(1), StartSiteAsync(2));
        using ReplicationClient standby = Client(1);
        await standby.Links("orders").CreateAsync(new("dr", new([Address(2)])));
        IHost client = Build(
            $"Endpoints={Address(1)} LinkedCluster:Endpoints={Address(2).Authority} CallTimeout=00:01:00",
            (services, section) => services.AddReplicationClient(section).AddKeyValueStore("orders"));

        KeyValueWriteResult put =
            await Store(client).WithDurability(WriteDurability.GeoAcked("dr")).TryPutAsync(new byte[1], new byte[3]);

        Assert.Equal(WriteOutcome.Committed, put.Outcome);
        Assert.Equal(3, (await Store(sites[0]).GetAsync(new byte[1], ReadConsistency.Eventual)).Value.Length);
    }

    private async Task<IHost> StartSiteAsync(int site)
    {
        IHost node = Build(
            $"ClusterName=site{site} NodeId=1 DataDirectory=site{site} Members:1={Address(site)} "
            + "Transport:ConnectTimeout=00:00:30 Transport:StopGrace=00:00:00.1");
        await node.StartAsync();
        using ReplicationClient client = Client(site);
        await client.BootstrapAsync();
        await ReadyAsync(node);
        return node;
    }
}
