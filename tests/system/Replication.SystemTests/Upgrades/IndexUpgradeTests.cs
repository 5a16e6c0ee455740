using KvProcesses.Clients;
using KvProcesses.Processes;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;

namespace Replication.SystemTests.Upgrades;

/// <summary>One rolling deploy replaces the nodes of release 0.5 with a service that declares a unique index.</summary>
[Collection(nameof(UpgradeTestBase))]
[Trait("Size", "Full")]
public sealed class IndexUpgradeTests : IAsyncLifetime
{
    private const string Store = ClusterClient.Group;

    private readonly Dictionary<int, IHost> _services = [];
    private NodeCluster _cluster = null!;

    public async ValueTask InitializeAsync() => _cluster = await NodeCluster.StartAsync(
        new NodeClusterOptions { Assembly = await ReleasedNode.BuildAsync(ReleasedNode.Previous) });

    public async ValueTask DisposeAsync()
    {
        await Task.WhenAll(_services.Values.Select(service => ((IAsyncDisposable)service).DisposeAsync().AsTask()));
        await _cluster.DisposeAsync();
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Each_instance_becomes_ready_and_the_index_covers_what_the_old_ones_wrote(bool holds)
    {
        using ReplicationClient client = new(new()
        {
            Endpoints = { _cluster.Addresses[1], _cluster.Addresses[2], _cluster.Addresses[3] },
            CallTimeout = Wait.Patience,
        });
        JsonCollection<User> old = new(client.KeyValueStore(Store), "users/");
        foreach (int node in _cluster.NodeIds)
        {
            await Wait.PassesAsync(() => old.UpsertAsync($"{node}", new($"{node}@example.com")));
            await DeployAsync(node, holds);
            if (holds || node < 3)
            {
                await AssertOnlyTheIndexIsMissingAsync(UsersAt(node));
            }
        }

        foreach (int node in holds ? _cluster.NodeIds : [])
        {
            await DeployAsync(node, holds: false);
        }

        foreach (int node in _cluster.NodeIds)
        {
            JsonWriteResult<User> twin = await Wait.RetryAsync(
                () => UsersAt(node).AddAsync("twin", new($"{node}@EXAMPLE.com")),
                error => error is KeyValueStoreException { Error: StoreError.IndexNotReady });
            Assert.Equal(JsonWriteStatus.UniqueViolation, twin.Status);
            Assert.Equal($"{node}", (await UsersAt(node).Index("email").GetAsync([$"{node}@example.com"]))!.Id);
        }

        Assert.Equal(JsonWriteStatus.UniqueViolation, (await old.AddAsync("twin", new("1@example.com"))).Status);
        Assert.True((await UsersAt(1).AddAsync("new", new("new@example.com"))).Succeeded);
    }

    private static async Task AssertOnlyTheIndexIsMissingAsync(JsonCollection<User> users)
    {
        Assert.NotNull(await users.GetAsync("1"));
        foreach (KeyValueStoreException error in await Task.WhenAll(
            Assert.ThrowsAsync<KeyValueStoreException>(() => users.AddAsync("twin", new("1@example.com"))),
            Assert.ThrowsAsync<KeyValueStoreException>(() => users.Index("email").GetPageAsync([]))))
        {
            Assert.Equal((StoreError.IndexNotReady, true), (error.Error, error.IsSafeToRetry));
        }
    }

    private JsonCollection<User> UsersAt(int node) =>
        _services[node].Services.GetRequiredService<JsonCollection<User>>();

    private async Task DeployAsync(int node, bool holds)
    {
        if (_services.Remove(node, out IHost? running))
        {
            await running.StopAsync();
            await ((IAsyncDisposable)running).DisposeAsync();
        }
        else
        {
            _cluster[node].Terminate();
            await _cluster[node].WaitForExitAsync(Wait.Patience);
        }

        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(new());
        builder.Configuration.AddCommandLine(
        [
            $"ClusterName={_cluster.ClusterId}", $"NodeId={node}", $"DataDirectory={_cluster.DataDirectory(node)}",
            $"Host:HoldUpgrade={holds}", "Host:WriteTimeout=00:01:00", "Host:ReadTimeout=00:01:00",
            .. _cluster.Addresses.Select(member => $"Members:{member.Key}={member.Value}"),
        ]);
        builder.Services.AddReplicationNode(builder.Configuration).AddKeyValueStore(Store);
        builder.Services.AddJsonCollection<User>(Store, "users/")
            .HasUniqueIndex<User>("email", user => user.Email, ignoreCase: true);
        IHost service = _services[node] = builder.Build();
        await service.StartAsync();
        await Wait.UntilAsync($"instance {node} is ready", async () =>
            (await service.Services.GetRequiredService<HealthCheckService>()
                .CheckHealthAsync(check => check.Tags.Contains("ready"))).Status == HealthStatus.Healthy);
    }

    private sealed record User(string Email);
}
