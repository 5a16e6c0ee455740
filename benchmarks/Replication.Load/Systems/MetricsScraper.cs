using System.Net;
using KvProcesses.Processes;

namespace Replication.Load.Systems;

/// <summary>Reads <c>/metrics</c> of every node, as Prometheus does, until it is disposed.</summary>
internal sealed class MetricsScraper(int nodes) : IAsyncDisposable
{
    /// <summary>A third of the interval in samples/Monitoring, so that more passes include a scrape.</summary>
    public static readonly TimeSpan Interval = TimeSpan.FromSeconds(5);

    private readonly IReadOnlyList<int> _ports = FreePorts.Take(nodes);
    private readonly PeriodicTimer _timer = new(Interval);
    private readonly HttpClient _http =
        new(new SocketsHttpHandler { UseProxy = false, AutomaticDecompression = DecompressionMethods.GZip });

    private Task _running = Task.CompletedTask;

    public string AddressOf(int node) => $"127.0.0.1:{_ports[node - 1]}";

    /// <summary>Starts scraping. A node must have served a request, which proves that the export is on.</summary>
    public async Task StartAsync() => _running = await ScrapeAsync()
        ? RunAsync()
        : throw new InvalidOperationException("No node exports request metrics. Is OTEL_SDK_DISABLED set?");

    public async ValueTask DisposeAsync()
    {
        _timer.Dispose();
        await _running;
        _http.Dispose();
    }

    private async Task RunAsync()
    {
        while (await _timer.WaitForNextTickAsync())
        {
            await ScrapeAsync();
        }
    }

    private async Task<bool> ScrapeAsync()
    {
        bool hasRequests = false;
        for (int node = 1; node <= nodes; node++)
        {
            try
            {
                string text = await _http.GetStringAsync(new Uri($"http://{AddressOf(node)}/metrics"));
                hasRequests |= text.Contains("replication_request_duration_seconds", StringComparison.Ordinal);
            }
            catch (Exception e) when (e is HttpRequestException or TaskCanceledException)
            {
                // Failover measurements kill nodes.
            }
        }

        return hasRequests;
    }
}
