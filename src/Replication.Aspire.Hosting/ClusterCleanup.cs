using Microsoft.Extensions.Hosting;

namespace Replication.Aspire.Hosting;

/// <summary>Disposes a cluster's monitor after the orchestrator has stopped, or else with the app host.</summary>
/// <remarks>Disposal alone would not do: Aspire's test host does not wait for it.</remarks>
internal sealed class ClusterCleanup(ClusterMonitor monitor) : IHostedLifecycleService, IAsyncDisposable
{
    private readonly Lazy<Task> _disposed = new(() => monitor.DisposeAsync().AsTask());

    public Task StartingAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StartedAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StoppingAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StoppedAsync(CancellationToken cancellationToken) => _disposed.Value;

    public ValueTask DisposeAsync() => new(_disposed.Value);
}
