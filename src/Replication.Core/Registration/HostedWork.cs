using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;

namespace Replication;

/// <summary>A consumer, job or outbox relay. It starts once the application has its settings.</summary>
/// <remarks>The host stops its services one after another, and without a quorum each would wait in turn to release its
/// lock or claim. So they all begin to stop as soon as the application does.</remarks>
internal abstract class HostedWork(IServiceProvider services) : BackgroundService
{
    protected IServiceProvider Services => services;

    protected abstract Task WorkAsync(CancellationToken stop);

    protected sealed override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(
            stoppingToken, services.GetService<IHostApplicationLifetime>()?.ApplicationStopping ?? default);
        await Task.WhenAll(services.GetServices<RequiredSettings>().Select(settings => settings.Loaded))
            .WaitAsync(stop.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (!stop.IsCancellationRequested)
        {
            await WorkAsync(stop.Token).ConfigureAwait(false);
        }
    }
}
