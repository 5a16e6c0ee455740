using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.DependencyInjection;
using OpenTelemetry.Metrics;

namespace Replication.Cli.Telemetry;

/// <summary>Holds a meter provider that can be replaced. The SDK has no other way to drop a cumulative series.
/// Thread-safe.</summary>
internal sealed class MetricsPipeline(Func<MeterProvider> create) : IDisposable
{
    private readonly Lock _gate = new();
    private MeterProvider? _meters;
    private RequestDelegate? _scrape;
    private bool _isDisposed;

    /// <summary>Begins to measure, unless it already does.</summary>
    public MeterProvider Start()
    {
        lock (_gate)
        {
            ObjectDisposedException.ThrowIf(_isDisposed, this);
            return _meters ??= create();
        }
    }

    public Task ScrapeAsync(HttpContext context)
    {
        RequestDelegate scrape;
        lock (_gate)
        {
            scrape = _scrape ??= CreateScraper(Start());
        }

        return scrape(context);
    }

    /// <summary>Drops all series. Counters and histograms begin at zero, as after a restart.</summary>
    public void Reset()
    {
        MeterProvider? old;
        lock (_gate)
        {
            old = _meters;
            (_meters, _scrape) = (old is null ? null : create(), null);
        }

        Stop(old);
    }

    public void Dispose()
    {
        MeterProvider? old;
        lock (_gate)
        {
            (old, _meters, _isDisposed) = (_meters, null, true);
        }

        Stop(old);
    }

    private static void Stop(MeterProvider? meters)
    {
        meters?.Shutdown(TelemetryExport.FlushMilliseconds);
        meters?.Dispose();
    }

    private static RequestDelegate CreateScraper(MeterProvider meters)
    {
        ApplicationBuilder app = new(new ServiceCollection().AddOptions().BuildServiceProvider());
        app.UseOpenTelemetryPrometheusScrapingEndpoint(
            meters, _ => true, path: null, configureBranchedPipeline: null, optionsName: null);
        return app.Build();
    }
}
