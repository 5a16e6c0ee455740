using System.Collections.Concurrent;
using System.Diagnostics;
using System.Net;
using System.Text;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Server.Kestrel.Core;

namespace Replication.SystemTests.Monitoring;

/// <summary>The tool exports to a receiver on loopback.</summary>
/// <remarks>Protocol Buffers keep names and ids as they are, so the tests search the bytes for them.</remarks>
public sealed class OtlpTests
{
    private readonly ConcurrentQueue<(string Path, string Tenant, byte[] Body)> _received = new();

    [Theory]
    [InlineData("http/protobuf", "/v1/metrics", "/v1/traces")]
    [InlineData("grpc", ".MetricsService/Export", ".TraceService/Export")]
    public async Task Metrics_and_the_spans_of_sampled_callers_arrive(string protocol, string metrics, string traces)
    {
        await using WebApplication receiver = await ListenAsync(protocol == "grpc");
        await using ToolProcesses tool = new();
        tool.Environment["OTEL_EXPORTER_OTLP_ENDPOINT"] = receiver.Urls.Single();
        tool.Environment["OTEL_EXPORTER_OTLP_PROTOCOL"] = protocol;
        tool.Environment["OTEL_EXPORTER_OTLP_HEADERS"] = "tenant=all";
        tool.Environment["OTEL_EXPORTER_OTLP_TRACES_HEADERS"] = "tenant=traces";
        tool.Environment["OTEL_METRIC_EXPORT_INTERVAL"] = "300";
        tool.Environment["OTEL_BSP_SCHEDULE_DELAY"] = "100";
        int port = FreePorts.Take(1)[0];
        await tool.ServeAsync($"dev --json --port {port} --nodes 1 --data-directory data --stores kv,untraced");
        using ReplicationClient client = new(new()
        {
            Endpoints = { new($"http://127.0.0.1:{port}") },
            CallTimeout = ToolProcesses.Patience,
            AttemptTimeout = ToolProcesses.Patience,
        });
        await client.KeyValueStore("untraced").PutStringAsync("secret", "1");

        using Activity caller = new Activity("caller").Start();
        caller.ActivityTraceFlags = ActivityTraceFlags.Recorded;
        using ActivityListener listener = new()
        {
            ShouldListenTo = source => source.Name == MetricNames.ActivitySource,
        };
        ActivitySource.AddActivityListener(listener);
        await client.KeyValueStore("kv").PutStringAsync("secret", "1");

        await ReceivedAsync(metrics, "all", Encoding.UTF8.GetBytes(MetricNames.RequestDuration));
        await ReceivedAsync(traces, "traces", Convert.FromHexString(caller.TraceId.ToHexString()));
        await ReceivedAsync(traces, "traces", "commit kv"u8.ToArray());
        Assert.DoesNotContain(_received, export => export.Body.AsSpan().IndexOf("write untraced"u8) >= 0);
        Assert.DoesNotContain(_received, export => export.Body.AsSpan().IndexOf("secret"u8) >= 0);
    }

    private Task ReceivedAsync(string path, string tenant, byte[] content) => UntilAsync(
        () => _received.Any(export => export.Path.EndsWith(path, StringComparison.Ordinal)
            && export.Tenant == tenant && export.Body.AsSpan().IndexOf(content) >= 0),
        () => $"No match at {path} in {string.Join(", ", _received.Select(e => (e.Path, e.Tenant)).Distinct())}");

    private async Task<WebApplication> ListenAsync(bool isGrpc)
    {
        WebApplicationBuilder builder = WebApplication.CreateEmptyBuilder(new());
        builder.WebHost.UseKestrelCore().ConfigureKestrel(kestrel => kestrel.Listen(
            IPAddress.Loopback, 0, listen => listen.Protocols = isGrpc ? HttpProtocols.Http2 : HttpProtocols.Http1));
        WebApplication app = builder.Build();
        app.Run(async context =>
        {
            using MemoryStream body = new();
            await context.Request.Body.CopyToAsync(body);
            _received.Enqueue((context.Request.Path, $"{context.Request.Headers["tenant"]}", body.ToArray()));
            context.Response.ContentType = context.Request.ContentType;
            if (isGrpc)
            {
                // An empty message.
                await context.Response.Body.WriteAsync(new byte[5]);
                context.Response.AppendTrailer("grpc-status", "0");
            }
        });
        await app.StartAsync();
        return app;
    }
}
