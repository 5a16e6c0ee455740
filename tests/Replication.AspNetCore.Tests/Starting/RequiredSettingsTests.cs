using System.Net;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;

namespace Replication.AspNetCore.Tests.Starting;

[Trait("Size", "Large")]
public sealed class RequiredSettingsTests : Applications
{
    private readonly TaskCompletionSource<string> _seenByJob = new(TaskCreationOptions.RunContinuationsAsynchronously);

    [Fact]
    public async Task A_client_does_not_start_without_its_settings()
    {
        await FoundAsync();
        await using WebApplication app = BuildService(
            $"Endpoints={Address(1)}", (services, section) => services.AddReplicationClient(section)
                .AddKeyValueStore("misspelled"));

        Assert.Contains("'config/'", (await Assert.ThrowsAsync<ReplicationException>(() => app.StartAsync())).Message);
    }

    [Theory, InlineData(false), InlineData(true)]
    public async Task The_constructor_of_a_hosted_service_sees_the_settings(bool remote)
    {
        IHost[] nodes = await FoundAsync();
        await Store(nodes[0]).PutAsync("config/Shop/Currency", "EUR");
        await StopAsync(nodes[2]);
        await using WebApplication app = remote
            ? BuildService(
                $"Endpoints={Address(1)}",
                (services, section) => services.AddReplicationClient(section).AddKeyValueStore("orders"))
            : BuildService(SettingsOf(3), AddNode);

        await app.StartAsync();

        Assert.Equal("EUR", app.Services.GetRequiredService<Copier>().Currency);
    }

    [Fact]
    public async Task A_waiting_node_answers_only_probes_and_then_serves_with_the_settings()
    {
        IHost[] nodes = await FoundAsync();
        await Store(nodes[0]).PutAsync("config/Shop/Currency", "EUR");
        await using WebApplication app = BuildService(
            $"{SettingsOf(4).Replace("NodeId=4", "")} Transport:Listen={Address(4).Authority}", AddNode);
        await app.StartAsync();
        using HttpClient http = new() { BaseAddress = new(app.Urls.Single()) };

        Assert.Equal(HttpStatusCode.OK, (await http.GetAsync("/live")).StatusCode);
        Assert.Equal(HttpStatusCode.ServiceUnavailable, (await http.GetAsync("/currency")).StatusCode);
        using ReplicationClient client = Client(1);
        await client.Cluster.AddNodeAsync(Address(4));
        await ReadyAsync(app);

        Assert.Equal("EUR", await http.GetStringAsync("/currency"));
        Assert.Equal("EUR", await _seenByJob.Task.WaitAsync(Patience));
    }

    private static void AddNode(IServiceCollection services, IConfiguration section) =>
        services.AddReplicationNode(section).AddKeyValueStore("orders").AddReplicatedLog("events");

    private WebApplication BuildService(string settings, Action<IServiceCollection, IConfiguration> register)
    {
        WebApplicationBuilder builder = WebApplication.CreateEmptyBuilder(new() { ContentRootPath = Root.Path });
        builder.WebHost.UseKestrelCore().UseUrls("http://127.0.0.1:0");
        builder.Configuration.AddCommandLine(
            [.. settings.Split(' ', StringSplitOptions.RemoveEmptyEntries).Select(pair => $"Replication:{pair}")]);
        builder.Services.AddRouting().Configure<Shop>(builder.Configuration.GetSection("Shop"))
            .AddSingleton<Copier>().AddHostedService(provider => provider.GetRequiredService<Copier>())
            .AddSingleton(_seenByJob).AddSingletonJob<Job>(null, "job").AddHealthChecks();
        register(builder.Services, builder.Configuration.GetSection("Replication"));
        builder.AddKeyValueConfiguration("config/");
        WebApplication app = builder.Build();
        app.MapGroup("").MapHealthChecks("/live", new() { Predicate = check => check.Tags.Contains("live") });
        app.MapGet("/currency", (IOptions<Shop> shop) => shop.Value.Currency);
        return app;
    }

    public sealed class Shop
    {
        public string Currency { get; set; } = "USD";
    }

    private sealed class Copier(IOptions<Shop> shop) : BackgroundService
    {
        public string Currency { get; } = shop.Value.Currency;

        protected override Task ExecuteAsync(CancellationToken stoppingToken) => Task.CompletedTask;
    }

    private sealed class Job(IOptions<Shop> shop, TaskCompletionSource<string> seen) : ISingletonJob
    {
        public Task RunAsync(LockHandle held, CancellationToken cancellationToken) =>
            Task.FromResult(seen.TrySetResult(shop.Value.Currency));
    }
}
