using System.Collections.Immutable;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.DependencyInjection;
using OpenTelemetry;
using OpenTelemetry.Metrics;
using OpenTelemetry.Resources;
using OpenTelemetry.Trace;
using Replication.Cli.Settings;
using Replication.Diagnostics;
using Replication.Hosting;
using Replication.Storage.Identity;

namespace Replication.Cli.Telemetry;

/// <summary>Owns the OpenTelemetry SDK of a server process. Nothing listens unless something is exported.</summary>
internal sealed class TelemetryExport : IAsyncDisposable
{
    /// <summary>A collector that is down must not use up the time that a stop may take.</summary>
    public const int FlushMilliseconds = 1000;

    // Per instrument. The SDK's default of 2,000 is too few for a node with a thousand groups.
    private const int MaxSeries = 10_000;

    // Keeps resets rare on a node with few groups.
    private const int MinRemovedGroups = 100;

    private readonly TracerProvider? _traces;
    private readonly MetricsPipeline? _exported;
    private readonly MetricsPipeline? _scraped;
    private ImmutableList<ReplicaHost> _hosts = [];

    /// <exception cref="NodeException">An <c>OTEL_*</c> variable is invalid.</exception>
    public TelemetryExport(NodeSettings settings, Func<string, string?> environment)
    {
        if (string.Equals(environment("OTEL_SDK_DISABLED")?.Trim(), "true", StringComparison.OrdinalIgnoreCase))
        {
            return;
        }

        OtlpSignal? metrics = OtlpSignal.Read("METRICS", environment);
        OtlpSignal? traces = OtlpSignal.Read("TRACES", environment);
        if (metrics is not null || settings.Http is not null)
        {
            _exported = new(() => CreateMeters(settings, metrics, isScraped: settings.Http is not null));
            _exported.Start();
        }

        _scraped = settings.Http is null ? new(() => CreateMeters(settings, otlp: null, isScraped: true)) : _exported;
        if (traces is not null)
        {
            // The SDK's default would trace every request.
            Tracing.StartsNoTraces = string.IsNullOrWhiteSpace(environment("OTEL_TRACES_SAMPLER"));
            _traces = Sdk.CreateTracerProviderBuilder().SetResourceBuilder(ResourceOf(settings))
                .ConfigureServices(services => services.AddSingleton(traces.Configuration))
                .AddSource(MetricNames.ActivitySource).AddOtlpExporter(traces.Configure).Build();
        }
    }

    /// <summary>Gets whether <c>/metrics</c> exists.</summary>
    public bool HasMetrics => _scraped is not null;

    /// <summary>Responds to Prometheus, or with 404 if metrics are off. Measuring slows requests, so without
    /// <c>--http</c> it begins only with the first call.</summary>
    public Task ScrapeAsync(HttpContext context)
    {
        if (_scraped is null)
        {
            context.Response.StatusCode = StatusCodes.Status404NotFound;
            return Task.CompletedTask;
        }

        return _scraped.ScrapeAsync(context);
    }

    /// <summary>Drops the series of groups that have left a node, once they outnumber those of its other groups.
    /// </summary>
    public void Watch(ReplicaHost host)
    {
        int removed = 0;

        // Only one thread of a host removes groups.
        host.Metrics.SeriesAbandoned += () =>
        {
            if (++removed >= MinRemovedGroups && removed >= host.Groups.Count)
            {
                removed = 0;
                _ = Task.Run(ResetMetrics);
            }
        };
        ImmutableInterlocked.Update(ref _hosts, hosts => hosts.Add(host));
    }

    public async ValueTask DisposeAsync()
    {
        await Task.WhenAll(
            Task.Run(() => _exported?.Dispose()), Task.Run(() => _traces?.Shutdown(FlushMilliseconds)));
        _traces?.Dispose();
        _scraped?.Dispose();
    }

    private void ResetMetrics()
    {
        foreach (MetricsPipeline pipeline in new[] { _exported, _scraped }.OfType<MetricsPipeline>().Distinct())
        {
            pipeline.Reset();
        }

        foreach (ReplicaHost host in _hosts)
        {
            foreach (string group in host.Groups.Append(GroupRecord.CatalogName))
            {
                host.Metrics.GroupStarted(group);
            }
        }
    }

    private static MeterProvider CreateMeters(NodeSettings settings, OtlpSignal? otlp, bool isScraped)
    {
        MeterProviderBuilder builder = Sdk.CreateMeterProviderBuilder().SetResourceBuilder(ResourceOf(settings))
            .AddMeter(MetricNames.Meter, "System.Runtime")
            .AddView(instrument => instrument.Meter.Name == MetricNames.Meter
                ? new MetricStreamConfiguration { CardinalityLimit = MaxSeries }
                : null);
        if (isScraped)
        {
            builder.AddPrometheusExporter();
        }

        if (otlp is not null)
        {
            builder.ConfigureServices(services => services.AddSingleton(otlp.Configuration))
                .AddOtlpExporter(otlp.Configure);
        }

        return builder.Build();
    }

    // OTEL_SERVICE_NAME and OTEL_RESOURCE_ATTRIBUTES come last, and so override these.
    private static ResourceBuilder ResourceOf(NodeSettings settings) => ResourceBuilder.CreateEmpty().AddTelemetrySdk()
        .AddService(
            "replication", serviceVersion: typeof(Tool).Assembly.GetName().Version?.ToString(3),
            serviceInstanceId: settings.Host.NodeId.IsNone ? null : $"{settings.Host.ClusterId}/{settings.Host.NodeId}")
        .AddEnvironmentVariableDetector();
}
