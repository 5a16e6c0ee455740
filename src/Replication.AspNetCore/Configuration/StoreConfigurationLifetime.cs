using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Replication.Hosting;
using Replication.Standby;
using Replication.Stores;

namespace Replication.Configuration;

/// <summary>Follows the settings of an injected store while the application runs.</summary>
internal sealed class StoreConfigurationLifetime(StoreConfigurationSource source) : IHostedService
{
    /// <summary>Loads the settings, unless that has begun.</summary>
    /// <remarks>This blocks, because the host constructs all hosted services and validates its options before it starts
    /// any of them. Whatever they read by then would have the code's defaults.</remarks>
    public static StoreConfigurationLifetime Load(
        StoreConfigurationSource source, IServiceProvider services, HelperSource<PartitionedStore> store)
    {
        if (source.Store is null)
        {
            CancellationToken stop = services.GetRequiredService<IHostApplicationLifetime>().ApplicationStopping;
            Task.Run(() => LoadAsync(source, services, store, stop), stop).GetAwaiter().GetResult();
        }

        return new(source);
    }

    public Task StartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StopAsync(CancellationToken cancellationToken) => source.Provider!.StopAsync();

    private static async Task LoadAsync(
        StoreConfigurationSource source, IServiceProvider services, HelperSource<PartitionedStore> store,
        CancellationToken cancellationToken)
    {
        ReplicationNode? node = store.Turns is NodeTurns ? services.GetRequiredService<ReplicationNode>() : null;
        if (node is not null)
        {
            // A failed start would take this node from the quorum that the others need for their settings.
            source.MayLoadLate = true;

            // The checks create declared partitions, which may hold the settings.
            services.GetService<StartCheckService>()?.Begin();
            await services.GetRequiredService<ReplicaHostLifetime>().StartingAsync(cancellationToken)
                .ConfigureAwait(false);
        }

        source.Connect(
            (work, stop) => store.RunAsync(whole => work([.. whole.Partitions.Select(Local)]), stop),
            services.GetService<ILoggerFactory>());

        // A node that waits for bootstrap has no settings yet, and must answer health probes meanwhile.
        await source.Provider!.StartAsync(wait: store.Turns.IsStarted, cancellationToken).ConfigureAwait(false);

        // A standby follows its copy, so that its start does not depend on the other region.
        IKeyValueStore Local(IKeyValueStore each) =>
            node is { Route: not null } ? NodeHandles.LocalStore(node, each.Name) : each;
    }
}
