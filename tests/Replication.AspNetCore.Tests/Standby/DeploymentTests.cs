using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.DataProtection;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using Replication.Grpc.Settings;

namespace Replication.AspNetCore.Tests.Standby;

[Trait("Size", "Large")]
public sealed class DeploymentTests : Regions
{
    [Theory]
    [InlineData(East, West)]
    [InlineData(West, East)]
    public async Task An_empty_region_waits_for_the_other_and_only_the_primary_seeds(string first, string second)
    {
        Program = node => node.Services.AddSeedJob<Seeder>(null, "Seeder")
            .AddDataProtection().PersistKeysToReplication(allowUnencryptedKeys: true);
        WebApplication early = await StartRegionAsync(first);
        await PassesAsync(() => Assert.ThrowsAsync<NotPrimaryException>(() => Store(early).PutAsync("a", "1")));
        Assert.False(await IsAsync(early, "ready") || await IsAsync(early, "primary"));
        Assert.Empty(Seen);

        WebApplication late = await StartRegionAsync(second);
        (WebApplication east, WebApplication west) = first == East ? (early, late) : (late, early);

        await ReadyAsync(east, west);
        await UntilAsync(() => IsAsync(east, "primary"));
        Assert.False(await IsAsync(west, "primary"));
        Assert.Equal(["east seeds"], Seen);

        // The primary has had no request, and must have created a key all the same.
        byte[] cookie = await RetryAsync(
            () => Task.FromResult(west.Services.GetDataProtector("cookie").Protect([1])), _ => true);
        Assert.Equal([1], east.Services.GetDataProtector("cookie").Unprotect(cookie));
    }

    [Theory]
    [InlineData(East, West)]
    [InlineData(West, East)]
    public async Task A_deploy_adds_a_store_a_seed_and_a_log_in_either_order(string first, string second)
    {
        (WebApplication east, WebApplication west) = await StartBothAsync();
        Dictionary<string, WebApplication> apps = new() { [East] = east, [West] = west };
        Program = node => node.AddKeyValueStore("stock").AddReplicatedLog("mail").Services
            .AddSeedJob<Seeder>("stock", "Seeder").AddLogConsumer<Mailer>("mail", "Mailer")
            .AddJsonCollection<Order>("stock", "items/", outbox: "mail");

        foreach (string region in new[] { first, second })
        {
            await StopAsync(apps[region]);
            await ReadyAsync(apps[region] = await StartRegionAsync(region));
        }

        await Get<JsonCollection<Order>>(apps[East])
            .AddAsync("1", new("1"), [OutboxEvent.Create("new", new Order("1"))]);
        await SeenAsync("east mailed 1");
        await CopiedAsync(apps[West], "stock", "mail");
        await StandbyOf(apps[West]).SwitchoverAsync();

        await UntilAsync(() => IsAsync(apps[West], "primary"));
        Assert.NotNull(await Get<JsonCollection<Order>>(apps[West]).GetAsync("1"));
        Assert.Equal(["east seeds", "east mailed 1"], Seen);
    }

    [Fact]
    public async Task A_region_that_returns_empty_becomes_the_standby_and_runs_no_seed()
    {
        Program = node => node.Services.AddSeedJob<Seeder>(null, "Seeder");
        (WebApplication east, WebApplication west) = await StartBothAsync();
        await Store(east).PutAsync("a", "1");
        await UntilAsync(async () => await Store(west).CountAsync("a", ReadConsistency.Eventual) == 1);
        await StopAsync(east);
        Directory.Delete(Path.Combine(Root.Path, East), recursive: true);
        await StandbyOf(west).FailoverAsync();

        east = await StartRegionAsync(East);

        await CopiedAsync(east, "orders", "events");
        await ReadyAsync(east);
        Assert.False(await IsAsync(east, "primary"));
        Assert.Equal("1", await Store(east).GetStringAsync("a", ReadConsistency.Eventual));
        Assert.Equal(["east seeds"], Seen);
    }

    [Fact]
    public async Task A_cluster_behind_other_addresses_recognizes_its_id()
    {
        Options = node =>
        {
            var standby = node.Host.Standby;
            standby.Clusters.Clear();
            standby.Primary = $"{ClusterText.IdOf(East)}";
            foreach (string region in new[] { East, West })
            {
                standby.Clusters[$"{ClusterText.IdOf(region)}"] =
                    $"http://localhost:{AddressOf(region).Port}";
            }
        };

        (WebApplication east, _) = await StartBothAsync();

        await UntilAsync(() => IsAsync(east, "primary"));
    }

    [Theory]
    [InlineData(false, 0)]
    [InlineData(true, 1)]
    public async Task Without_standby_settings_the_primary_check_must_be_asked_for(bool isAdded, int checks)
    {
        IHost app = Build("", (services, section) =>
        {
            ReplicationNodeBuilder node = services.UseInMemoryReplicationNode().AddReplicationNode(section);
            _ = isAdded ? node.AddPrimaryHealthCheck().AddPrimaryHealthCheck() : node;
            node.AddKeyValueStore("orders");
        });
        await app.StartAsync();

        HealthReport report = await ForAsync(
            () => Get<HealthCheckService>(app).CheckHealthAsync(), all => all.Status == HealthStatus.Healthy);
        Assert.Equal(checks, report.Entries.Values.Count(entry => entry.Tags.Contains("primary")));
    }

    [Fact]
    public async Task An_endpoint_for_the_primary_tag_alone_is_not_healthy_for_lack_of_a_check()
    {
        IHost app = Build($"ClusterName=shop NodeId=1 Members:1={Address(1)}");
        await app.StartAsync();
        using ReplicationClient client = Client(1);

        Assert.False(await IsAsync(app, "primary"));
        Assert.Empty((await Get<HealthCheckService>(app).CheckHealthAsync(_ => false)).Entries);
        await client.BootstrapAsync();
        await UntilAsync(() => IsAsync(app, "primary"));
    }
}
