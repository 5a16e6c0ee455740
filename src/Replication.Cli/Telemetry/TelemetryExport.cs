using Microsoft.Extensions.DependencyInjection;
using OpenTelemetry;
using OpenTelemetry.Metrics;
using OpenTelemetry.Resources;
using OpenTelemetry.Trace;
using Replication.Cli.Settings;
using Replication.Diagnostics;

namespace Replication.Cli.Telemetry;

/// <summary>Owns the OpenTelemetry SDK of a server process. Nothing listens unless something is exported.</summary>
internal sealed class TelemetryExport : IAsyncDisposable
{
    // Per instrument. The SDK's default of 2,000 is too few for a node with a thousand groups.
    private const int MaxSeries = 10_000;

    // A collector that is down must not use up the time that a stop may take.
    private const int FlushMilliseconds = 1000;

    private readonly TracerProvider? _traces;
    private readonly Lazy<MeterProvider>? _onDemand;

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
            Meters = CreateMeters(settings, metrics, isScraped: settings.Http is not null);
        }

        _onDemand = settings.Http is null ? new(() => CreateMeters(settings, otlp: null, isScraped: true)) : null;
        if (traces is not null)
        {
            // The SDK's default would trace every request.
            Tracing.StartsNoTraces = string.IsNullOrWhiteSpace(environment("OTEL_TRACES_SAMPLER"));
            _traces = Sdk.CreateTracerProviderBuilder().SetResourceBuilder(ResourceOf(settings))
                .ConfigureServices(services => services.AddSingleton(traces.Configuration))
                .AddSource(MetricNames.ActivitySource).AddOtlpExporter(traces.Configure).Build();
        }
    }

    /// <summary>Gets the provider that <c>/metrics</c> reads; null if metrics are off.</summary>
    public MeterProvider? Meters { get; }

    /// <summary>Gets a provider for Prometheus; null if metrics are off. Measuring slows requests, so without
    /// <c>--http</c> it begins only with this call.</summary>
    public MeterProvider? StartScraping() => _onDemand?.Value ?? Meters;

    public async ValueTask DisposeAsync()
    {
        await Task.WhenAll(
            Task.Run(() => Meters?.Shutdown(FlushMilliseconds)), Task.Run(() => _traces?.Shutdown(FlushMilliseconds)));
        Meters?.Dispose();
        _traces?.Dispose();
        if (_onDemand is { IsValueCreated: true })
        {
            _onDemand.Value.Dispose();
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
