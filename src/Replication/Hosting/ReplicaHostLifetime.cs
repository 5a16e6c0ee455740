using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;

namespace Replication.Hosting;

/// <summary>Gives services access to the host that <c>AddReplication</c> registers. Thread-safe.</summary>
public sealed class ReplicaHostAccess
{
    private ReplicaHost? _host;

    /// <summary>Gets the host.</summary>
    /// <exception cref="InvalidOperationException">The application has not started it yet.</exception>
    public ReplicaHost Host => Volatile.Read(ref _host)
        ?? throw new InvalidOperationException("The replica host is not started yet: it starts before the "
            + "application's hosted services.");

    internal void Set(ReplicaHost host) => Volatile.Write(ref _host, host);
}

/// <summary>Starts the host before the other hosted services, and stops it after them.</summary>
internal class ReplicaHostLifetime(IServiceProvider services) : IHostedLifecycleService, IAsyncDisposable
{
    private readonly Lock _gate = new();
    private Task? _started;
    private Task? _stopped;
    private ReplicaHost? _host;

    protected IServiceProvider Services => services;

    // Settings in a store make the first call, before the application's host does.
    public Task StartingAsync(CancellationToken cancellationToken) => _started ??= StartNodeAsync(cancellationToken);

    // Some application hosts call only the members of IHostedService.
    public Task StartAsync(CancellationToken cancellationToken) => StartingAsync(cancellationToken);

    public Task StartedAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public virtual Task StoppingAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StoppedAsync(CancellationToken cancellationToken) => DisposeAsync().AsTask();

    public ValueTask DisposeAsync()
    {
        lock (_gate)
        {
            return new ValueTask(_stopped ??= Task.Run(CloseAsync));
        }
    }

    protected virtual Task StartNodeAsync(CancellationToken cancellationToken) => StartHostAsync(cancellationToken);

    protected Task StartHostAsync(CancellationToken cancellationToken) =>
        ReplicationServices.StartHostAsync(services, OnStarted, cancellationToken);

    /// <summary>Publishes the host, before its transport serves clients.</summary>
    protected virtual void OnStarted(ReplicaHost host, ITransport transport) =>
        services.GetRequiredService<ReplicaHostAccess>().Set(_host = host);

    protected virtual Task CloseAsync() => _host?.DisposeAsync().AsTask() ?? Task.CompletedTask;
}
