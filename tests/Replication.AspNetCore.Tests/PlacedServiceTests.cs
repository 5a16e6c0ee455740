using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Replication.Hosting;

namespace Replication.AspNetCore.Tests;

[Trait("Size", "Large")]
public sealed class PlacedServiceTests : Applications
{
    [Fact]
    public async Task Injected_services_and_the_cache_work_on_nodes_without_a_replica()
    {
        IHost[] nodes =
        [
            .. Enumerable.Range(1, 3).Select(node => Build(SettingsOf(node), (services, section) => services
                .AddKeyValueCache("placed").AddReplicationNode(section)
                .AddKeyValueStore("orders").AddCatalogStore("placed").AddCatalogLog("events"))),
        ];
        await Task.WhenAll(nodes.Select(node => node.StartAsync()));
        using ReplicationClient client = Client(1);
        await client.BootstrapAsync();
        await ReadyAsync(nodes);
        StoreLayout layout = new() { Replicas = 1 };
        await RetryAsync(() => client.CreateStoreAsync("placed", GroupKind.KeyValueStore, layout));
        await RetryAsync(() => client.CreateStoreAsync("events", GroupKind.ReplicatedLog, layout));
        await Task.WhenAll(nodes.Select(node => RetryAsync(() => Node(node).Host.ListStoresAsync())));

        await RetryAsync(() => CacheOf(nodes[0]).SetStringAsync("k", "v"));
        await RetryAsync(() => LogOf(nodes[0]).SetRetentionAsync(new()).AsTask());

        foreach (IHost node in nodes)
        {
            Assert.Equal("v", await CacheOf(node).GetStringAsync("k"));
            Assert.Equal(WriteOutcome.Committed, (await LogOf(node).AppendAsync("r"u8.ToArray())).Outcome);
        }

        await Wait.UntilAsync(() =>
            nodes.Count(node => !Node(node).GetLeadershipToken("placed").IsCancellationRequested) == 1);
    }

    [Fact]
    public async Task An_injected_store_works_after_it_is_placed_and_its_node_restarts_without_a_replica()
    {
        IHost[] nodes = [.. Enumerable.Range(1, 3).Select(Create)];
        await Task.WhenAll(nodes.Select(node => node.StartAsync()));
        using ReplicationClient client = Client(1);
        await client.BootstrapAsync();
        await ReadyAsync(nodes);
        IKeyValueStore[] stores = [.. nodes.Select(node => node.Services.GetRequiredService<IKeyValueStore>())];
        await RetryAsync(() => stores[0].PutAsync("k", "v"));

        await RetryAsync(() => client.UpdateStoreAsync("orders", 1));
        await Wait.UntilAsync(() => nodes.Sum(node => Node(node).Host.Groups.Count) == 1);
        int empty = Array.FindIndex(nodes, node => Node(node).Host.Groups.Count == 0);
        Assert.Equal("v", await stores[empty].GetStringAsync("k"));
        await nodes[empty].StopAsync();
        nodes[empty] = Create(empty + 1);
        await nodes[empty].StartAsync();
        await ReadyAsync(nodes);

        Assert.Equal("v", await nodes[empty].Services.GetRequiredService<IKeyValueStore>().GetStringAsync("k"));
        Assert.Empty(Node(nodes[empty]).Host.Groups);

        IHost Create(int node) => Build(
            SettingsOf(node), (services, section) => services.AddReplicationNode(section).AddKeyValueStore("orders"));
    }

    private static IDistributedCache CacheOf(IHost node) => node.Services.GetRequiredService<IDistributedCache>();

    private static IReplicatedLog LogOf(IHost node) => node.Services.GetRequiredService<IReplicatedLog>();

    private static Task RetryAsync(Func<Task> call) => Wait.RetryAsync(call, error => error is ReplicationException);
}
