using Aspire.Hosting;
using Aspire.Hosting.ApplicationModel;
using Aspire.Hosting.Testing;
using Microsoft.Extensions.Diagnostics.HealthChecks;

namespace Replication.AspireTests;

[Trait("Size", "Full")]
[Collection(Tool.ReleaseBuilds)]
public sealed class SampleTests
{
    [Fact]
    public async Task The_order_service_is_its_own_cluster_and_keeps_its_orders()
    {
        string sample = Path.Combine(Tool.RepositoryRoot, "samples/WebService.AppHost");
        await ScratchProject.DotnetAsync(
            "build", sample, "-c", RepositoryBuild.Configuration, "--no-dependencies", "-nodeReuse:false");
        string assembly = $"{sample}/bin/{RepositoryBuild.Configuration}/net11.0/WebService.AppHost.dll";
        using TemporaryDirectory data = new("aspire-sample");

        await using (AppHostRun run = new())
        {
            await StartAsync(run);
            await PlaceAsync(run, "orders-1", "tea");
            await run.AssertDashboardAsync("orders");
            await run.WaitForMetricsAsync("orders-2");

            await run.ExecuteAsync("orders-1", KnownResourceCommands.StopCommand);
            await run.WaitForHealthAsync("orders", HealthStatus.Healthy, "2 of 3");
            await PlaceAsync(run, "orders-2", "rice");
        }

        await using (AppHostRun run = new())
        {
            await StartAsync(run);
            using HttpClient http = run.App.CreateHttpClient("orders-1");
            Assert.Matches("rice.*tea", await http.GetStringAsync("/orders"));
        }

        async Task StartAsync(AppHostRun run)
        {
            await run.StartAsync(assembly, builder =>
                builder.CreateResourceBuilder<ReplicatedProjectResource>("orders").WithDataDirectory(data.Path));
            await run.WaitForHealthAsync("orders", HealthStatus.Healthy, "3 of 3");
        }
    }

    private static async Task PlaceAsync(AppHostRun run, string instance, string item)
    {
        using HttpClient http = run.App.CreateHttpClient(instance);
        (await http.PutAsJsonAsync($"/orders/{item}", new { Item = item, Quantity = 1 })).EnsureSuccessStatusCode();
    }
}
