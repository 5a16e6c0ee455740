using System.Text.Json.Nodes;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;
using Replication.Grpc;
using Replication.Stores;

namespace Replication.AspNetCore.Tests.Starting;

/// <summary>Clients that are registered by the name of a connection, as Aspire does.</summary>
public sealed class ConnectionTests : Applications
{
    [Fact]
    public async Task Each_client_reaches_and_checks_its_own_cluster()
    {
        IHost[] sites = await Task.WhenAll(StartSiteAsync(1, "orders"), StartSiteAsync(2, "invoices"));
        HostApplicationBuilder builder = Builder("CallTimeout=1min");
        builder.Configuration["ConnectionStrings:db"] = $"{Address(3)},{Address(1)}";
        builder.Configuration["ConnectionStrings:billing"] = $"{Address(2)}";

        // snippet: keyed
        builder.AddReplicationClient("db").AddKeyValueStore("orders");
        builder.AddKeyedReplicationClient("billing").AddKeyValueStore("invoices");
        // end
        using IHost app = builder.Build();
        await app.StartAsync();
        await HealthIsAsync("replication-client Healthy, replication-client-billing Unhealthy", FoundAsync(1));
        await HealthIsAsync("replication-client Healthy, replication-client-billing Healthy", FoundAsync(2));

        await app.Services.GetRequiredKeyedService<IKeyValueStore>("orders").PutAsync("k", "order");
        await app.Services.GetRequiredKeyedService<IKeyValueStore>("invoices").PutAsync("k", "invoice");
        Assert.Equal("order", await Store(sites[0]).GetStringAsync("k"));
        Assert.Equal("invoice", await Store(sites[1]).GetStringAsync("k"));
        Assert.Contains("invoices", await app.Services.GetRequiredKeyedService<ReplicationClient>("billing")
            .GetGroupsAsync());

        await HealthIsAsync("replication-client Unhealthy, replication-client-billing Healthy", StopAsync(sites[0]));
        Assert.Contains(Address(1).Authority, (await CheckAsync(app)).Entries["replication-client"].Description);

        // A helper's check at the start must not wait for the other cluster.
        Assert.Null(await HelperChecks.RefuseGatewayAsync(app.Services, "invoices", WorkTurns.Always, "", default));

        async Task HealthIsAsync(string expected, Task change)
        {
            await change;
            await UntilAsync(async () => expected == string.Join(
                ", ", (await CheckAsync(app)).Entries.Select(each => $"{each.Key} {each.Value.Status}")));
        }

        async Task FoundAsync(int site)
        {
            using ReplicationClient client = Client(site);
            await client.BootstrapAsync();
        }
    }

    [Fact]
    public void A_named_section_overrides_the_shared_one_whose_cluster_a_keyed_client_does_not_inherit()
    {
        HostApplicationBuilder builder = Builder(
            $"Endpoints=localhost:1 ClusterId={Guid.NewGuid()} LinkedCluster:Endpoints=localhost:2 CallTimeout=7s "
            + "ConnectionsPerNode=2 db:ConnectionsPerNode=3 Billing:Endpoints=localhost:3 Billing:CallTimeout=8s");
        builder.AddReplicationClient("db");
        builder.AddKeyedReplicationClient("billing");
        using IHost app = builder.Build();

        Assert.Equal((1, true, 7, 3), Describe(OptionsOf(app, null)));
        Assert.Equal((3, false, 8, 2), Describe(OptionsOf(app, "billing")));
        Assert.NotNull(app.Services.GetService<GeoReplicationClient>());
        Assert.Null(app.Services.GetKeyedService<GeoReplicationClient>("billing"));

        static (int, bool, int, int) Describe(ReplicationClientOptions options) => (
            options.Endpoints.Single().Port, options.ClusterId is not null, options.CallTimeout.Seconds,
            options.ConnectionsPerNode);
    }

    [Theory]
    [InlineData("Endpoints=localhost:1", "'ConnectionStrings:billing' lists no address")]
    [InlineData("biling:Endpoints=localhost:1", "Client:biling'")]
    [InlineData("billing:Endpoint=localhost:1", "Client:billing:Endpoint'")]
    [InlineData("billing:Endpoints=localhost:1 DisableHealthChecks=maybe", "Client:DisableHealthChecks'")]
    public void A_mistake_in_the_settings_is_named(string settings, string expected) => Assert.Contains(
        expected,
        Assert.Throws<InvalidOperationException>(() =>
        {
            HostApplicationBuilder builder = Builder(settings);
            builder.AddKeyedReplicationClient("billing");
            using IHost app = builder.Build();
            return OptionsOf(app, "billing");
        }).Message);

    [Fact]
    public void A_key_is_registered_once()
    {
        HostApplicationBuilder builder = Builder("");
        builder.AddKeyedReplicationClient("billing");

        Assert.Throws<InvalidOperationException>(() => builder.AddKeyedReplicationClient("billing"));
    }

    [Theory]
    [InlineData("DisableHealthChecks=true billing:DisableHealthChecks=false", "replication-client-billing")]
    [InlineData("billing:DisableHealthChecks=true", "replication-client")]
    public void A_health_check_can_be_disabled(string settings, string remaining)
    {
        HostApplicationBuilder builder = Builder(settings);
        builder.AddReplicationClient("db");
        builder.AddKeyedReplicationClient("billing");
        using IHost app = builder.Build();

        HealthCheckServiceOptions checks = app.Services.GetRequiredService<IOptions<HealthCheckServiceOptions>>().Value;
        Assert.Equal(remaining, Assert.Single(checks.Registrations).Name);
    }

    [Fact]
    public void The_schema_has_every_setting_with_its_default()
    {
        JsonNode schema = JsonNode.Parse(File.ReadAllText(
            Path.Combine(AppContext.BaseDirectory, "ConfigurationSchema.json")))!;
        JsonNode section =
            ConnectionSettings.Section.Split(':').Aggregate(schema, (parent, name) => parent["properties"]![name]!);
        (string Path, JsonNode Schema)[] rows = [.. Rows(section, "")];
        HostApplicationBuilder builder = Builder("Endpoints=localhost:1 " + string.Join(
            ' ', rows.Where(row => row.Schema["default"] is not null).Select(r => $"{r.Path}={r.Schema["default"]}")));
        builder.AddReplicationClient("db");
        using IHost app = builder.Build();

        string[] others =
            [ConnectionSettings.DisableHealthChecks, "LinkedCluster:Endpoints", "LinkedCluster:ClusterId"];
        Assert.Equal(
            ClientSettings.All.Select(row => row.Path).Except([ClientSettings.LinkedCluster]).Concat(others).Order(),
            rows.Select(row => row.Path).Order());
        Assert.Equal(Defaults(new()), Defaults(OptionsOf(app, null)));

        static IEnumerable<(string, JsonNode)> Rows(JsonNode node, string path) => node["properties"] is JsonObject all
            ? all.SelectMany(each => Rows(each.Value!, $"{path}:{each.Key}"))
            : [(path[1..], node)];

        static object Defaults(ReplicationClientOptions o) => (
            o.DiscoverMembers, o.CallTimeout, o.AttemptTimeout, o.ConnectTimeout, o.ConnectionsPerNode,
            o.AllowPlaintextBeyondLoopback);
    }

    private static HostApplicationBuilder Builder(string settings)
    {
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(null);
        builder.Configuration.AddCommandLine([.. settings.Split(' ', StringSplitOptions.RemoveEmptyEntries)
            .Select(pair => $"{ConnectionSettings.Section}:{pair}")]);
        return builder;
    }

    private static ReplicationClientOptions OptionsOf(IHost app, string? key) =>
        app.Services.GetRequiredService<IOptionsMonitor<ReplicationClientOptions>>().Get(key);

    private static Task<HealthReport> CheckAsync(IHost app) =>
        app.Services.GetRequiredService<HealthCheckService>().CheckHealthAsync();

    private async Task<IHost> StartSiteAsync(int site, string store)
    {
        IHost node = Build(
            $"ClusterName=site{site} NodeId=1 DataDirectory=site{site} Members:1={Address(site)} "
            + "Transport:StopGrace=00:00:00.1 Host:ReadTimeout=1min",
            (services, section) => services.AddReplicationNode(section).AddKeyValueStore(store));
        await node.StartAsync();
        return node;
    }
}
