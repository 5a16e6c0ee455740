using System.Collections.Concurrent;
using System.Net;
using System.Reflection;
using System.Text;
using Aspire.Hosting;
using Aspire.Hosting.ApplicationModel;
using Aspire.Hosting.Testing;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Logging;

namespace Replication.AspireTests;

/// <summary>One run of an app host under Aspire's orchestrator, with a collector in place of its dashboard.</summary>
internal sealed class AppHostRun : IAsyncDisposable
{
    private readonly ConcurrentQueue<string> _metrics = [];
    private readonly WebApplication _collector;
    private IDistributedApplicationTestingBuilder? _builder;

    public AppHostRun()
    {
        WebApplicationBuilder builder = WebApplication.CreateSlimBuilder();
        builder.Logging.ClearProviders();
        builder.WebHost.ConfigureKestrel(
            kestrel => kestrel.Listen(IPAddress.Loopback, 0, port => port.Protocols = HttpProtocols.Http2));
        _collector = builder.Build();
        _collector.Run(CollectAsync);
    }

    public DistributedApplication App { get; private set; } = null!;

    public async Task StartAsync(string assembly, Action<IDistributedApplicationTestingBuilder> change)
    {
        await _collector.StartAsync();
        _builder = await DistributedApplicationTestingBuilder.CreateAsync(
            Assembly.LoadFrom(assembly).EntryPoint!.DeclaringType!,
            [
                "--environment=Development", "--ASPIRE_VERSION_CHECK_DISABLED=true",
                $"--ASPIRE_DASHBOARD_OTLP_ENDPOINT_URL={_collector.Urls.Single()}",
            ]);
        change(_builder);
        App = await _builder.BuildAsync();
        await App.StartAsync().WaitAsync(5 * Patience);
    }

    public CustomResourceSnapshot? StateOf(string resource) =>
        App.ResourceNotifications.TryGetCurrentState(resource, out ResourceEvent? last) ? last.Snapshot : null;

    public Task WaitForHealthAsync(string cluster, HealthStatus status, string text) => UntilAsync(
        () => StateOf(cluster)?.HealthReports is [var report] && report.Status == status
            && report.Description?.Contains(text, StringComparison.Ordinal) == true,
        () => $"{cluster} is {StateOf(cluster)?.State?.Text}: {StateOf(cluster)?.HealthReports.FirstOrDefault()}");

    public Task WaitForMetricsAsync(string node) =>
        UntilAsync(() => _metrics.Any(body => body.Contains(node) && body.Contains("replication.raft.has_leader")));

    public async Task ExecuteAsync(string resource, string command)
    {
        ExecuteCommandResult result = await App.ResourceCommands.ExecuteCommandAsync(resource, command);
        Assert.True(result.Success, $"'{command}' failed on {resource}.");
    }

    /// <summary>Checks that the cluster's only link shows the product's dashboard.</summary>
    public async Task AssertDashboardAsync(string cluster)
    {
        using HttpClient http = new(new SocketsHttpHandler { UseProxy = false });
        await PassesAsync(async () =>
            Assert.Contains("Replication", await http.GetStringAsync(Assert.Single(StateOf(cluster)!.Urls).Url)));
    }

    public async ValueTask DisposeAsync()
    {
        await (_builder?.DisposeAsync() ?? default);
        await _collector.DisposeAsync();
    }

    private async Task CollectAsync(HttpContext context)
    {
        using StreamReader reader = new(context.Request.Body, Encoding.Latin1);
        string body = await reader.ReadToEndAsync();
        if (context.Request.Path.Value!.Contains("MetricsService"))
        {
            _metrics.Enqueue(body);
        }

        // An empty gRPC message.
        context.Response.ContentType = "application/grpc";
        await context.Response.Body.WriteAsync(new byte[5]);
        context.Response.AppendTrailer("grpc-status", "0");
    }
}
