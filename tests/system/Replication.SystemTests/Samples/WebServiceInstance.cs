using System.Collections.Concurrent;
using System.Diagnostics;
using KvProcesses.Processes;

namespace Replication.SystemTests.Samples;

/// <summary>A process of samples/WebService, with clients that place orders on it and never retry.</summary>
internal sealed class WebServiceInstance(Process process, int port) : IDisposable
{
    private const int Clients = 4;
    private const int MaxOrdersPerClient = 20_000;

    private readonly Task<string[]> _output =
        Task.WhenAll(process.StandardOutput.ReadToEndAsync(), process.StandardError.ReadToEndAsync());

    private Task _load = Task.CompletedTask;
    private volatile bool _isDraining;
    private volatile bool _isKilled;

    public HttpClient Http { get; } =
        new(new SocketsHttpHandler { UseProxy = false }) { BaseAddress = new($"http://127.0.0.1:{port}") };

    public ConcurrentQueue<string> Placed { get; } = [];

    public ConcurrentQueue<string> Failures { get; } = [];

    public Task WaitForHealthAsync(string probe) => UntilAsync(async () =>
    {
        Assert.False(process.HasExited, $"The instance on port {port} has ended.");
        try
        {
            using HttpResponseMessage response = await Http.GetAsync($"/health/{probe}");
            return response.IsSuccessStatusCode;
        }
        catch (HttpRequestException)
        {
            return false;
        }
    });

    /// <summary>Sends traffic as soon as the instance is ready, as a load balancer does.</summary>
    public async Task ServeAsync()
    {
        await WaitForHealthAsync("ready");
        _load = Task.WhenAll(Enumerable.Range(0, Clients).Select(_ => Task.Run(PlaceOrdersAsync)));
        await WaitForOrdersAsync();
    }

    public async Task WaitForOrdersAsync()
    {
        int target = Placed.Count + (5 * Clients);
        await UntilAsync(() => Placed.Count >= target || !Failures.IsEmpty);
        Assert.Empty(Failures);
    }

    public Task DrainAsync()
    {
        _isDraining = true;
        return _load;
    }

    public async Task StopAsync()
    {
        await DrainAsync();
        PosixSignals.Send(process.Id, PosixSignals.Terminate);
        await process.WaitForExitAsync().WaitAsync(ToolProcesses.Patience);
        Assert.Equal(0, process.ExitCode);
    }

    /// <summary>Kills the process with its requests in flight, and returns its log.</summary>
    public async Task<string> KillAsync()
    {
        _isKilled = true;
        process.Kill();
        await Task.WhenAll(DrainAsync(), process.WaitForExitAsync());
        return string.Concat(await _output);
    }

    public void Dispose() => Http.Dispose();

    private async Task PlaceOrdersAsync()
    {
        for (int i = 0; i < MaxOrdersPerClient && !_isDraining; i++)
        {
            string id = $"{Guid.NewGuid():N}";
            try
            {
                using var placed = await Http.PutAsJsonAsync($"/orders/{id}", new { Item = id, Quantity = 1 });
                placed.EnsureSuccessStatusCode();
                Placed.Enqueue(id);
                Assert.Contains(id, await Http.GetStringAsync($"/orders/{id}"));
            }
            catch (Exception error) when (_isKilled && error is not HttpRequestException { StatusCode: not null })
            {
                return;
            }
            catch (HttpRequestException error)
            {
                Failures.Enqueue($"{error.StatusCode} on port {port}: {error.Message}");
            }

            await Task.Delay(60);
        }
    }
}
