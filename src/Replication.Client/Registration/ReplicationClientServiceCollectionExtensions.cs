using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Replication.Grpc;
using Replication.Grpc.Remote;
using Replication.Settings;
using Replication.Stores;

namespace Replication;

/// <summary>Adds a client of a remote cluster to a worker service or a web application.</summary>
public static class ReplicationClientServiceCollectionExtensions
{
    /// <summary>Adds a <see cref="ReplicationClient"/>. It connects at its first call.</summary>
    /// <remarks>If the section has a <c>LinkedCluster</c> with <c>Endpoints</c>, this also adds a
    /// <see cref="GeoReplicationClient"/>, and the stores and logs follow the primary.</remarks>
    /// <param name="services">The services.</param>
    /// <param name="configuration">The section with the <see cref="ReplicationClientOptions"/>, validated when the
    /// application starts.</param>
    /// <param name="configure">Changes the options after they are read.</param>
    /// <returns>A builder that adds stores and logs.</returns>
    /// <exception cref="InvalidOperationException">A client is already registered.</exception>
    public static ReplicationClientBuilder AddReplicationClient(
        this IServiceCollection services, IConfiguration configuration,
        Action<ReplicationClientOptions>? configure = null)
    {
        ArgumentNullException.ThrowIfNull(services);
        ArgumentNullException.ThrowIfNull(configuration);
        NamedServices.RequireFirst<ReplicationClient>(services, nameof(AddReplicationClient));
        services.AddOptions<ReplicationClientOptions>()
            .Configure(options => ClientSettings.All.Read(configuration, options))
            .Configure(options => configure?.Invoke(options))
            .PostConfigure(ReplicationClientOptionsValidation.Validate)
            .ValidateOnStart();
        services.AddSingleton<ProducerFlushService>()
            .AddHostedService(provider => provider.GetRequiredService<ProducerFlushService>());
        services.AddSingleton(provider =>
        {
            ReplicationClient client = new(
                provider.GetRequiredService<IOptions<ReplicationClientOptions>>().Value,
                provider.GetService<ILoggerFactory>());
            provider.GetRequiredService<ProducerFlushService>().Add([client]);
            return client;
        });
        if (configuration.GetSection(ClientSettings.LinkedCluster) is var linked && linked.Exists())
        {
            services.PostConfigure<ReplicationClientOptions>(
                first => ReplicationClientOptionsValidation.Validate(ClientSettings.ReadLinked(linked, first)));
            services.AddSingleton(provider =>
            {
                var first = provider.GetRequiredService<IOptions<ReplicationClientOptions>>().Value;
                GeoReplicationClient client =
                    new(first, ClientSettings.ReadLinked(linked, first), provider.GetService<ILoggerFactory>());
                provider.GetRequiredService<ProducerFlushService>().Add([.. client.Clusters]);
                return client;
            });
        }

        services.AddSingleton<PartitionedLogOpener>(provider => (name, token) =>
            provider.GetService<GeoReplicationClient>()?.OpenPartitionedLogAsync(name, token)
            ?? provider.GetRequiredService<ReplicationClient>().OpenPartitionedLogAsync(name, token));
        services.AddSingleton<PartitionedStoreOpener>(provider => (name, token) =>
            provider.GetService<GeoReplicationClient>()?.OpenPartitionedStoreAsync(name, token)
            ?? provider.GetRequiredService<ReplicationClient>().OpenPartitionedStoreAsync(name, token));
        services.AddSingleton<StoreLister>(
            provider => token => provider.GetRequiredService<ReplicationClient>().ListStoresAsync(token));
        services.AddSingleton<GatewayProbe>(provider => (store, token) =>
            provider.GetService<GeoReplicationClient>() is null
                ? provider.GetRequiredService<ReplicationClient>().IsGatewayAsync(store, token)
                : Task.FromResult(false));
        return new ReplicationClientBuilder(services);
    }
}
