using System.Text.Json.Nodes;
using Aspire.Hosting;
using Aspire.Hosting.ApplicationModel;
using Aspire.Hosting.Testing;
using Microsoft.Extensions.Diagnostics.HealthChecks;

namespace Replication.AspireTests;

[Trait("Size", "Full")]
[Collection(Tool.ReleaseBuilds)]
public sealed class ClusterTests(PackagedAppHost host) : IClassFixture<PackagedAppHost>
{
    [Fact]
    public async Task A_service_keeps_its_data_through_stopped_nodes_and_restarts()
    {
        await using (AppHostRun run = new())
        {
            string? announced = null;
            await run.StartAsync(host.Assembly, builder => Cluster(builder).OnConnectionStringAvailable(
                async (db, _, token) => announced = await db.ConnectionStringExpression.GetValueAsync(token)));
            using HttpClient api = await ConnectAsync(run);
            await PutAsync(api, "1/tea");
            await run.WaitForHealthAsync("db", HealthStatus.Healthy, "3 of 3");
            await run.AssertDashboardAsync("db");
            await run.WaitForMetricsAsync("db-3");
            Assert.Matches(@"^(http://127\.0\.0\.1:\d+(,|$)){3}$", announced);

            await run.ExecuteAsync("db-1", KnownResourceCommands.StopCommand);
            await run.WaitForHealthAsync("db", HealthStatus.Healthy, "2 of 3");
            await PutAsync(api, "2/rice");
            await run.AssertDashboardAsync("db");

            await run.ExecuteAsync("db-2", KnownResourceCommands.StopCommand);
            await run.WaitForHealthAsync("db", HealthStatus.Unhealthy, "majority");
            await run.ExecuteAsync("db-1", KnownResourceCommands.StartCommand);
            await run.WaitForHealthAsync("db", HealthStatus.Healthy, "2 of 3");
            await PutAsync(api, "3/salt");
        }

        // The ports are new, and one node has lost its data. The other two are a majority.
        Directory.Delete($"{host.Folder}/data/db-1", recursive: true);
        await using (AppHostRun run = new())
        {
            await run.StartAsync(host.Assembly, MovePorts);
            using HttpClient api = await ConnectAsync(run);
            Assert.Equal("tea", await api.GetStringAsync("/orders/1"));
            Assert.Equal("salt", await api.GetStringAsync("/orders/3"));
            await PutAsync(api, "4/oil");
        }

        // With a majority lost, an empty cluster must not hide what remains.
        Directory.Delete($"{host.Folder}/data/db-2", recursive: true);
        await using (AppHostRun run = new())
        {
            await run.StartAsync(host.Assembly, RemoveService);
            await run.WaitForHealthAsync("db", HealthStatus.Unhealthy, "already exists on node 3");
        }
    }

    [Fact]
    public async Task Data_that_is_not_kept_survives_a_node_but_not_the_app_host()
    {
        string directory;
        await using (AppHostRun run = new())
        {
            await run.StartAsync(host.Assembly, builder =>
            {
                builder.Resources.Clear();
                builder.AddReplicationCluster("Scratch").WithReplicatedLog("events");
            });
            await run.WaitForHealthAsync("Scratch", HealthStatus.Healthy, "3 of 3");
            directory = run.StateOf("Scratch-2")!.EnvironmentVariables
                .Single(variable => variable.Name == "Replication__DataDirectory").Value!;
            string endpoints = (await run.App.GetConnectionStringAsync("Scratch"))!;
            using ReplicationClient client =
                new(new() { Endpoints = { new Uri(endpoints.Split(',')[0]) }, CallTimeout = Patience });
            await client.KeyValueStore("kv").PutStringAsync("greeting", "hello");
            (await client.ReplicatedLog("events").AppendAsync("event"u8.ToArray())).EnsureCommitted();

            await run.ExecuteAsync("Scratch-2", KnownResourceCommands.StopCommand);
            await run.WaitForHealthAsync("Scratch", HealthStatus.Healthy, "2 of 3");
            await run.ExecuteAsync("Scratch-2", KnownResourceCommands.StartCommand);
            await run.WaitForHealthAsync("Scratch", HealthStatus.Healthy, "3 of 3");
            Assert.NotEmpty(Directory.GetFiles(directory));
        }

        Assert.False(Directory.Exists(Path.GetDirectoryName(directory)));
    }

    [Fact]
    public async Task A_wait_fails_if_no_node_can_start()
    {
        await using AppHostRun run = new();
        await run.StartAsync(host.Assembly, builder =>
        {
            builder.Resources.Clear();
            builder.AddReplicationCluster("typo", (node, _) => node.WithArgs("--heartbeat-intervall", "1s"));
        });

        await Assert.ThrowsAsync<DistributedApplicationException>(() => run.App.ResourceNotifications
            .WaitForResourceHealthyAsync("typo", WaitBehavior.StopOnResourceUnavailable).WaitAsync(3 * Patience));
    }

    [Fact]
    public async Task A_manifest_has_no_nodes_and_asks_for_their_addresses()
    {
        string file = $"{host.Folder}/manifest.json";

        await ScratchProject.DotnetAsync(
            host.Assembly, "--operation", "publish", "--publisher", "manifest", "--output-path", file);

        JsonObject resources = JsonNode.Parse(File.ReadAllText(file))!["resources"]!.AsObject();
        Assert.Equal(["api", "db", "db-endpoints"], resources.Select(resource => resource.Key).Order());
        Assert.Equal("{db.connectionString}", (string?)resources["api"]!["env"]!["ConnectionStrings__db"]);
        Assert.Equal("{db-endpoints.value}", (string?)resources["db"]!["connectionString"]);
    }

    private static IResourceBuilder<ReplicationClusterResource> Cluster(IDistributedApplicationBuilder builder) =>
        builder.CreateResourceBuilder<ReplicationClusterResource>("db");

    private static void RemoveService(IDistributedApplicationBuilder builder) =>
        builder.Resources.Remove(builder.Resources.Single(resource => resource.Name == "api"));

    private static void MovePorts(IDistributedApplicationBuilder builder)
    {
        foreach (IResourceWithEndpoints node in Cluster(builder).Resource.Nodes)
        {
            builder.CreateResourceBuilder(node).WithEndpoint("replication", port => port.Port = FreePorts.Take(1)[0]);
        }
    }

    // Aspire's proxy holds a request until the service listens. WaitFor must have made the cluster ready by then.
    private static async Task<HttpClient> ConnectAsync(AppHostRun run)
    {
        await UntilAsync(() => run.StateOf("api")?.State?.Text == KnownResourceStates.Running);
        Assert.Equal(HealthStatus.Healthy, run.StateOf("db")!.HealthStatus);
        return run.App.CreateHttpClient("api");
    }

    private static async Task PutAsync(HttpClient api, string order) =>
        (await api.PutAsync($"/orders/{order}", null)).EnsureSuccessStatusCode();
}
