using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Replication.Hosting;

namespace Replication.AspNetCore.Tests.Starting;

[Trait("Size", "Large")]
public sealed class MissingGroupTests : Applications
{
    [Theory, InlineData(false), InlineData(true)]
    public async Task A_fault_of_the_deployment_is_not_reported_as_a_bad_argument(bool remote)
    {
        IHost app = Build($"ClusterName=shop NodeId=1 Members:1={Address(1)}", (services, section) => services
            .AddReplicationNode(section).AddKeyValueStore("orders").AddReplicatedLog("events")
            .AddCatalogStore("none").AddCatalogStore("events").AddCatalogStore("parts").AddCatalogLog("none"));
        await app.StartAsync();
        using ReplicationClient client = Client(1);
        await client.BootstrapAsync();
        await ReadyAsync(app);
        await Node(app).Host.CreateStoreAsync("parts", GroupKind.KeyValueStore, new StoreLayout { Partitions = 2 });
        IReplicatedLog log =
            remote ? client.ReplicatedLog("none") : app.Services.GetRequiredKeyedService<IReplicatedLog>("none");

        await ExpectAsync("none", () => StoreOf("none").PutStringAsync("a", "1"));
        await ExpectAsync("none", () => new JsonCollection<int>(StoreOf("none"), "n/").GetAsync("a"));
        await ExpectAsync("none", () => log.AppendStringAsync("a"));
        await ExpectAsync("events", () => StoreOf("events").GetStringAsync("a"));
        await ExpectAsync("parts", () => StoreOf("parts").CountAsync());
        var noLink = await Assert.ThrowsAsync<KeyValueStoreException>(
            () => StoreOf("orders").PutAsync("a", "1", durability: WriteDurability.GeoAcked()));
        Assert.Equal(StoreError.LinkNotFound, noLink.Error);

        IKeyValueStore StoreOf(string name) =>
            remote ? client.KeyValueStore(name) : app.Services.GetRequiredKeyedService<IKeyValueStore>(name);

        static async Task ExpectAsync(string group, Func<Task> call) =>
            Assert.Equal(group, (await Assert.ThrowsAnyAsync<GroupNotFoundException>(call)).Group);
    }
}
