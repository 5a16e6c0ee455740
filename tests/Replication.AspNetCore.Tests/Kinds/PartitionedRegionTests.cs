using Microsoft.AspNetCore.Builder;
using Replication.AspNetCore.Tests.Standby;

namespace Replication.AspNetCore.Tests.Kinds;

[Trait("Size", "Large")]
public sealed class PartitionedRegionTests : Regions
{
    [Theory]
    [InlineData(East)]
    [InlineData(West)]
    public async Task A_deploy_that_declares_partitions_can_reach_either_region_first(string first)
    {
        (WebApplication east, WebApplication west) = await StartBothAsync();
        Program = node => node.AddPartitionedStore("shop", 2).AddPartitionedLog("mail", 3).Services
            .AddSingletonJob<Worker>("shop", "Worker").AddSeedJob<Seeder>("shop", "Seeder")
            .AddLogConsumer<Mailer>("mail", "Mailer")
            .AddJsonCollection<Order>("shop", "orders/", outbox: "mail");

        foreach (string region in first == East ? (string[])[East, West] : [West, East])
        {
            await (region == East ? east : west).StopAsync();
            WebApplication deployed = await StartRegionAsync(region);
            await ReadyAsync(deployed);
            (east, west) = region == East ? (deployed, west) : (east, deployed);
        }

        await SeenAsync("east works");
        await Get<PartitionedStore>(east).PutStringAsync("k", "v");
        await CopiedAsync(west, "shop#0/2", "shop#1/2", "mail#0/3", "mail#1/3", "mail#2/3");
        await PlaceOrdersAsync(east, East);

        // The rows of each pair of partitions stay until the standby has their events.
        await UntilAsync(async () => await Get<PartitionedStore>(east).CountAsync("_outbox/") == 0);
        await StandbyOf(west).SwitchoverAsync();

        await SeenAsync("west works");
        await ReadyAsync(west);
        Assert.Equal("v", await Get<PartitionedStore>(west).GetStringAsync("k"));
        await PlaceOrdersAsync(west, West);
        Assert.Equal(["east seeds"], Seen.Where(line => line.Contains("seeds")));
    }

    private Task PlaceOrdersAsync(WebApplication app, string region) =>
        Task.WhenAll(HelperFeatures.Ids.Select(id => region + id).Select(async id =>
        {
            await Get<JsonCollection<Order>>(app).AddAsync(id, new(id), [OutboxEvent.Create("placed", new Order(id))]);
            await SeenAsync($"{region} mailed {id}");
        }));

    private sealed class Worker(Region region) : ISingletonJob
    {
        public Task RunAsync(LockHandle held, CancellationToken cancellationToken)
        {
            region.Note("works");
            return Task.CompletedTask;
        }
    }
}
