using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Replication.Standby;
using Replication.Stores;

namespace Replication.Configuration;

/// <summary>Follows the settings of an injected store while the application runs.</summary>
internal sealed class StoreConfigurationLifetime(
    StoreConfigurationSource source, IServiceProvider services, string? storeName) : IHostedService
{
    public Task StartAsync(CancellationToken cancellationToken)
    {
        IKeyValueStore store = services.GetRequiredKeyedService<IKeyValueStore>(storeName);
        ReplicationNode? node = services.GetService<ReplicationNode>();

        // A standby follows its copy, so that its start does not depend on the other region.
        bool forwards = node?.Route is not null && WorkTurns.Of<IKeyValueStore>(services, store.Name) is NodeTurns;
        source.Connect(
            forwards ? NodeHandles.LocalStore(node!, store.Name) : store, services.GetService<ILoggerFactory>());

        // A node that waits for bootstrap has no settings yet, and must answer health probes meanwhile.
        bool skipWait = source.IsOptional && node is { IsStarted: false };
        return source.Provider!.StartAsync(!skipWait, cancellationToken);
    }

    public Task StopAsync(CancellationToken cancellationToken) => source.Provider!.StopAsync();
}
