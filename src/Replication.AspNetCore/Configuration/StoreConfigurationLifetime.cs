using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Replication.Partitioning;
using Replication.Standby;
using Replication.Stores;

namespace Replication.Configuration;

/// <summary>Follows the settings of an injected store while the application runs.</summary>
internal sealed class StoreConfigurationLifetime(
    StoreConfigurationSource source, IServiceProvider services, Func<HelperSource<PartitionedStore>> find)
    : IHostedService
{
    public Task StartAsync(CancellationToken cancellationToken)
    {
        HelperSource<PartitionedStore> store = find();
        ReplicationNode? node = services.GetService<ReplicationNode>();

        // A standby follows its copy, so that its start does not depend on the other region.
        bool forwards = node?.Route is not null && store.Turns is NodeTurns;
        source.Connect(
            (work, stop) => store.RunAsync(whole => work([.. whole.Partitions.Select(Local)]), stop),
            services.GetService<ILoggerFactory>());

        // A node that waits for bootstrap has no settings yet, and must answer health probes meanwhile.
        bool skipWait = source.IsOptional && node is { IsStarted: false };
        return source.Provider!.StartAsync(!skipWait, cancellationToken);

        IKeyValueStore Local(IKeyValueStore each) => forwards ? NodeHandles.LocalStore(node!, each.Name) : each;
    }

    public Task StopAsync(CancellationToken cancellationToken) => source.Provider!.StopAsync();
}
