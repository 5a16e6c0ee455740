using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;

namespace Replication.AspNetCore.Tests;

/// <summary>Runs applications with real directories and loopback ports, and stops them after the test.</summary>
public abstract class Applications : IAsyncLifetime
{
    private readonly IReadOnlyList<int> _ports = FreePorts.Take(4);
    private readonly List<IHost> _applications = [];

    protected TemporaryDirectory Root { get; } = new("hosting");

    public ValueTask InitializeAsync() => ValueTask.CompletedTask;

    public virtual async ValueTask DisposeAsync()
    {
        await StopAsync([.. _applications]);
        Root.Dispose();
    }

    protected static Task StopAsync(params IHost[] applications) =>
        Task.WhenAll(applications.Select(application => ((IAsyncDisposable)application).DisposeAsync().AsTask()));

    protected static ReplicationNode Node(IHost app) => app.Services.GetRequiredService<ReplicationNode>();

    protected static IKeyValueStore Store(IHost app) => app.Services.GetRequiredService<IKeyValueStore>();

    protected static async Task<bool> IsAsync(IHost app, string tag)
    {
        HealthReport report = await app.Services.GetRequiredService<HealthCheckService>()
            .CheckHealthAsync(check => check.Tags.Contains(tag));
        return Assert.Single(report.Entries).Value.Status == HealthStatus.Healthy;
    }

    protected static Task ReadyAsync(params IHost[] applications) =>
        Task.WhenAll(applications.Select(application => UntilAsync(() => IsAsync(application, "ready"))));

    protected static Task CancelledAsync(CancellationToken token) =>
        Assert.ThrowsAsync<TaskCanceledException>(() => Task.Delay(Patience, token));

    protected Uri Address(int node, string scheme = "http") => new($"{scheme}://127.0.0.1:{_ports[node - 1]}");

    protected ReplicationClient Client(int node, TimeSpan? timeout = null) =>
        new(new() { Endpoints = { Address(node) }, CallTimeout = timeout ?? Patience });

    /// <summary>Builds an application from settings of the form "Key=value Key=value".</summary>
    protected IHost Build(
        string settings, Action<IServiceCollection, IConfiguration>? register = null, string environment = "Production")
    {
        HostApplicationBuilder builder =
            Host.CreateEmptyApplicationBuilder(new() { EnvironmentName = environment, ContentRootPath = Root.Path });
        builder.Configuration.AddCommandLine(
            [.. settings.Split(' ', StringSplitOptions.RemoveEmptyEntries).Select(pair => $"Replication:{pair}")]);
        register ??= (services, section) =>
            services.AddReplicationNode(section).AddKeyValueStore("orders").AddReplicatedLog("events");
        register(builder.Services, builder.Configuration.GetSection("Replication"));
        _applications.Add(builder.Build());
        return _applications[^1];
    }

    protected string SettingsOf(int node) =>
        $"ClusterName=shop NodeId={node} DataDirectory=data{node} Transport:StopGrace=00:00:00.1 "
        + "Host:ElectionTimeoutMin=00:00:01 Host:ElectionTimeoutMax=00:00:02 "
        + $"Members:1={Address(1)} Members:2={Address(2)} Members:3={Address(3)}";

    protected async Task<IHost> StartAsync(int node, string settings = "")
    {
        IHost application = Build($"{SettingsOf(node)} {settings}");
        await application.StartAsync();
        return application;
    }

    protected async Task<IHost[]> StartThreeAsync() => [await StartAsync(1), await StartAsync(2), await StartAsync(3)];

    protected async Task<IHost[]> FoundAsync()
    {
        IHost[] applications = await StartThreeAsync();
        using ReplicationClient client = Client(1);
        Assert.True(await client.BootstrapAsync());
        await ReadyAsync(applications);
        return applications;
    }

    protected async Task WipeAsync(IHost application, int node)
    {
        await StopAsync(application);
        Directory.Delete(Path.Combine(Root.Path, $"data{node}"), recursive: true);
    }
}
