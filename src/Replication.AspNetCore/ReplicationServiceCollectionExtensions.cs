using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Replication.Configuration;
using Replication.Faster;
using Replication.Grpc;
using Replication.Grpc.Remote;
using Replication.Hosting;
using Replication.Lifetime;
using Replication.Storage.Files;

namespace Replication;

/// <summary>Adds a node, or a client of a remote cluster, to an application.</summary>
public static class ReplicationServiceCollectionExtensions
{
    /// <summary>Adds a durable node that starts and stops with the application, and health checks tagged <c>live</c>
    /// and <c>ready</c>.</summary>
    /// <param name="services">The services.</param>
    /// <param name="configuration">The section with the <see cref="ReplicationNodeOptions"/>, validated when the
    /// application starts. It may be empty in the Development environment, for a single node.</param>
    /// <param name="configure">Changes the options after they are read.</param>
    /// <returns>A builder that adds stores, logs and state machines.</returns>
    /// <exception cref="InvalidOperationException">A node is already registered.</exception>
    public static ReplicationNodeBuilder AddReplicationNode(
        this IServiceCollection services, IConfiguration configuration,
        Action<ReplicationNodeOptions>? configure = null)
    {
        ArgumentNullException.ThrowIfNull(services);
        ArgumentNullException.ThrowIfNull(configuration);
        RequireFirst<ReplicationNode>(services, nameof(AddReplicationNode));
        RequireFirst<ReplicaHostAccess>(services, nameof(ReplicationServices.AddReplication));
        services.AddOptions<ReplicationNodeOptions>()
            .Configure(options => ConfigurationReader.Read(configuration, options))
            .Configure(options => configure?.Invoke(options))
            .PostConfigure<IHostEnvironment>((options, environment) =>
                NodeDefaults.Apply(options, environment, (configuration as IConfigurationSection)?.Path));
        services.TryAddSingleton(TimeProvider.System);
        services.AddSingleton(provider =>
            new ReplicationNode(provider.GetRequiredService<TimeProvider>(), OptionsOf(provider).Host.ReadTimeout));
        services.AddSingleton(provider => provider.GetRequiredService<ReplicationNode>().Host);
        services.AddHostedService<NodeLifetime>();
        services.AddHealthChecks()
            .AddTypeActivatedCheck<NodeHealthCheck>("replication-live", null, tags: ["live"], args: false)
            .AddTypeActivatedCheck<NodeHealthCheck>("replication-ready", null, tags: ["ready"], args: true);
        return new ReplicationNodeBuilder(new ReplicationBuilder(services)
            .UseStorage(
                provider => new PhysicalFileSystem(OptionsOf(provider).DataDirectory),
                _ => new FasterRecordLogFactory())
            .UseTransport((provider, directory) => new GrpcTransport(
                OptionsOf(provider).Transport, directory, provider.GetService<ILoggerFactory>(),
                provider.GetService<TimeProvider>())));
    }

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
        RequireFirst<ReplicationClient>(services, nameof(AddReplicationClient));
        services.AddOptions<ReplicationClientOptions>()
            .Configure(options => ConfigurationReader.Read(configuration, options))
            .Configure(options => configure?.Invoke(options))
            .PostConfigure(ReplicationClientOptionsValidation.Validate)
            .ValidateOnStart();
        services.AddSingleton(provider => new ReplicationClient(
            provider.GetRequiredService<IOptions<ReplicationClientOptions>>().Value,
            provider.GetService<ILoggerFactory>(), provider.GetService<TimeProvider>()));
        if (configuration.GetSection(ConfigurationReader.LinkedCluster) is var linked && linked.Exists())
        {
            services.PostConfigure<ReplicationClientOptions>(
                first => ReplicationClientOptionsValidation.Validate(ConfigurationReader.ReadLinked(linked, first)));
            services.AddSingleton(provider =>
            {
                var first = provider.GetRequiredService<IOptions<ReplicationClientOptions>>().Value;
                return new GeoReplicationClient(
                    first, ConfigurationReader.ReadLinked(linked, first), provider.GetService<ILoggerFactory>(),
                    provider.GetService<TimeProvider>());
            });
        }

        return new ReplicationClientBuilder(services);
    }

    /// <summary>Adds a <see cref="KeyValueCache"/> as the application's <see cref="IDistributedCache"/>.</summary>
    /// <param name="services">The services.</param>
    /// <param name="storeName">An injectable store, embedded or remote; null if there is only one.</param>
    /// <param name="prefix">The start of the cache's keys in the store.</param>
    public static IServiceCollection AddKeyValueCache(
        this IServiceCollection services, string? storeName = null, string prefix = KeyValueCache.DefaultPrefix) =>
        services.AddSingleton<IDistributedCache>(provider => new KeyValueCache(
            provider.GetRequiredKeyedService<IKeyValueStore>(storeName), prefix, provider.GetService<TimeProvider>()));

    private static ReplicationNodeOptions OptionsOf(IServiceProvider provider) =>
        provider.GetRequiredService<IOptions<ReplicationNodeOptions>>().Value;

    private static void RequireFirst<T>(IServiceCollection services, string method)
    {
        if (services.Any(service => service.ServiceType == typeof(T) && !service.IsKeyedService))
        {
            throw new InvalidOperationException(
                $"{method} was already called. Add all stores and logs to the builder that it returned.");
        }
    }
}
