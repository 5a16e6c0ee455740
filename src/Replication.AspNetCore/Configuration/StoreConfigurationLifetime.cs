using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;

namespace Replication.Configuration;

/// <summary>Follows the settings of an injected store while the application runs.</summary>
internal sealed class StoreConfigurationLifetime(
    StoreConfigurationSource source, IServiceProvider services, string? storeName) : IHostedService
{
    public Task StartAsync(CancellationToken cancellationToken)
    {
        source.Connect(
            services.GetRequiredKeyedService<IKeyValueStore>(storeName), services.GetService<ILoggerFactory>());

        // A node that waits for bootstrap has no settings yet, and must answer health probes meanwhile.
        bool skipWait = source.IsOptional && services.GetService<ReplicationNode>() is { IsStarted: false };
        return source.Provider!.StartAsync(!skipWait, cancellationToken);
    }

    public Task StopAsync(CancellationToken cancellationToken) => source.Provider!.StopAsync();
}
