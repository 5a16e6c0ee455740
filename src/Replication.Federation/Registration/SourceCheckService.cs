using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;

namespace Replication.Federation.Registration;

/// <summary>Checks the sources once, after the application has started.</summary>
internal sealed class SourceCheckService(IServiceProvider provider) : BackgroundService
{
    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        if (provider.GetService<IHostApplicationLifetime>() is { } lifetime)
        {
            TaskCompletionSource started = new(TaskCreationOptions.RunContinuationsAsynchronously);
            using CancellationTokenRegistration registration = lifetime.ApplicationStarted.Register(started.SetResult);
            await started.Task.WaitAsync(stoppingToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        if (stoppingToken.IsCancellationRequested)
        {
            return;
        }

        ILogger logger = provider.GetService<ILoggerFactory>()?.CreateLogger("Replication.Federation")
            ?? NullLogger.Instance;
        Task checks = Task.WhenAll(provider.GetRequiredService<FederatedReader>().Sources
            .Select(source => SourceFindings.LogAsync(source.Name, source.Source, logger, stoppingToken)));
        await checks.WaitAsync(stoppingToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }
}
