using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Replication.Grpc;
using Replication.Grpc.Remote;
using Replication.Stores;

namespace Replication;

/// <summary>Registers and finds the services of one client.</summary>
/// <param name="key">Their key, and the name of their options; null for none.</param>
internal sealed class ClientRegistration(string? key)
{
    public bool IsKeyed => key is not null;

    public ReplicationClient Client(IServiceProvider provider) => key is null
        ? provider.GetRequiredService<ReplicationClient>()
        : provider.GetRequiredKeyedService<ReplicationClient>(key);

    /// <summary>Gets the client that follows the primary; null without a linked cluster.</summary>
    public GeoReplicationClient? Pair(IServiceProvider provider) =>
        key is null ? provider.GetService<GeoReplicationClient>() : provider.GetKeyedService<GeoReplicationClient>(key);

    public GatewayProbe GatewayProbeOf(IServiceProvider provider) => (store, token) =>
        Pair(provider) is null ? Client(provider).IsGatewayAsync(store, token) : Task.FromResult(false);

    public void AddTo(
        IServiceCollection services, IConfigurationSection linked, Action<ReplicationClientOptions> configure)
    {
        OptionsBuilder<ReplicationClientOptions> options = services.AddOptions<ReplicationClientOptions>(key)
            .Configure(configure)
            .PostConfigure(ReplicationClientOptionsValidation.Validate)
            .ValidateOnStart();
        services.TryAddSingleton<ProducerFlushService>();
        services.AddHostedService(provider => provider.GetRequiredService<ProducerFlushService>());
        AddSingleton(services, provider =>
        {
            ReplicationClient client = new(OptionsOf(provider), provider.GetService<ILoggerFactory>());
            provider.GetRequiredService<ProducerFlushService>().Add([client]);
            return client;
        });
        if (linked.Exists())
        {
            options.PostConfigure(
                first => ReplicationClientOptionsValidation.Validate(ClientSettings.ReadLinked(linked, first)));
            AddSingleton(services, provider =>
            {
                ReplicationClientOptions first = OptionsOf(provider);
                GeoReplicationClient client =
                    new(first, ClientSettings.ReadLinked(linked, first), provider.GetService<ILoggerFactory>());
                provider.GetRequiredService<ProducerFlushService>().Add([.. client.Clusters]);
                return client;
            });
        }

        // These have no key. A helper that finds several uses none, instead of asking the wrong cluster.
        services.AddSingleton<PartitionedLogOpener>(provider => (name, token) =>
            Pair(provider)?.OpenPartitionedLogAsync(name, token)
            ?? Client(provider).OpenPartitionedLogAsync(name, token));
        services.AddSingleton<PartitionedStoreOpener>(provider => (name, token) =>
            Pair(provider)?.OpenPartitionedStoreAsync(name, token)
            ?? Client(provider).OpenPartitionedStoreAsync(name, token));
        services.AddSingleton<StoreLister>(provider => token => Client(provider).ListStoresAsync(token));
        if (!IsKeyed)
        {
            services.AddSingleton(GatewayProbeOf);
        }
    }

    private void AddSingleton<T>(IServiceCollection services, Func<IServiceProvider, T> create)
        where T : class => services.Add(key is null
        ? ServiceDescriptor.Singleton(create)
        : ServiceDescriptor.KeyedSingleton(key, (provider, _) => create(provider)));

    private ReplicationClientOptions OptionsOf(IServiceProvider provider) => key is null
        ? provider.GetRequiredService<IOptions<ReplicationClientOptions>>().Value
        : provider.GetRequiredService<IOptionsMonitor<ReplicationClientOptions>>().Get(key);
}
