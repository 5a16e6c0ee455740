using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;

namespace Replication;

/// <summary>A consumer, job or outbox relay. It starts once the application has its settings.</summary>
/// <remarks>The host stops its services one after another, and without a quorum each would wait in turn to release its
/// lock or claim. So they all begin to stop as soon as the application does.</remarks>
internal abstract class HostedWork(IServiceProvider services) : BackgroundService
{
    private readonly IHostApplicationLifetime? _lifetime = services.GetService<IHostApplicationLifetime>();

    protected IServiceProvider Services { get; } = services;

    protected abstract Task WorkAsync(CancellationToken stop);

    protected sealed override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        using var stop =
            CancellationTokenSource.CreateLinkedTokenSource(stoppingToken, _lifetime?.ApplicationStopping ?? default);
        try
        {
            await Task.WhenAll(Services.GetServices<RequiredSettings>().Select(settings => settings.Loaded))
                .WaitAsync(stop.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (!stop.IsCancellationRequested)
            {
                await WorkAsync(stop.Token).ConfigureAwait(false);
            }
        }
        catch (ObjectDisposedException) when (_lifetime is { ApplicationStarted.IsCancellationRequested: false })
        {
            // A host whose start fails disposes its services without stopping them. More errors would bury the cause.
        }
    }
}
