using System.Collections.Concurrent;
using Microsoft.Extensions.Hosting;

namespace Replication;

/// <summary>Waits for the producers of the registered clients, after the hosted services have stopped.</summary>
internal sealed class ProducerFlushService : IHostedLifecycleService
{
    private readonly ConcurrentStack<ReplicationClient> _clients = new();

    /// <summary>Adds clients, which are created only when they are first needed.</summary>
    public void Add(ReplicationClient[] clients) => _clients.PushRange(clients);

    public Task StartingAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StartedAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StoppingAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    // It ignores the token, because another service that used up the shutdown timeout must not cost records.
    public Task StoppedAsync(CancellationToken cancellationToken) =>
        Task.WhenAll(_clients.Select(client => client.Producers.FlushAsync()));
}
