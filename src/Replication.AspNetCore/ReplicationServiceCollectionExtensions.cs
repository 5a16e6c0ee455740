using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Replication.Configuration;
using Replication.Faster;
using Replication.Grpc;
using Replication.Hosting;
using Replication.Lifetime;
using Replication.Standby;
using Replication.Stores;

namespace Replication;

/// <summary>Adds a node, or a distributed cache, to an application.</summary>
public static class ReplicationServiceCollectionExtensions
{
    /// <summary>Adds a durable node that starts and stops with the application, and health checks tagged <c>live</c>
    /// and <c>ready</c>. If the settings name a standby, it also adds one tagged <c>primary</c>.</summary>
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
        ReplicationBuilder host = ReplicationServices.AddHost(
            services, nameof(AddReplicationNode), provider => OptionsOf(provider).Host,
            provider => ActivatorUtilities.CreateInstance<NodeLifetime>(provider));
        services.AddOptions<ReplicationNodeOptions>()
            .Configure(options => new NodeConfiguration(options).Read(configuration))
            .Configure(options => configure?.Invoke(options))
            .PostConfigure<IHostEnvironment>((options, environment) =>
                NodeDefaults.Apply(options, environment, (configuration as IConfigurationSection)?.Path));
        services.AddSingleton(provider => new ReplicationNode(
            OptionsOf(provider).Host, provider.GetService<ILoggerFactory>()));
        services.AddSingleton(provider => provider.GetRequiredService<ReplicationNode>().Host);
        services.AddSingleton<PartitionedLogOpener>(provider => (name, token) =>
            NodeHandles.OpenLogAsync(provider.GetRequiredService<ReplicationNode>(), name, token));
        services.AddSingleton<PartitionedStoreOpener>(provider => (name, token) =>
            NodeHandles.OpenStoreAsync(provider.GetRequiredService<ReplicationNode>(), name, token));
        services.AddSingleton<StoreLister>(
            provider => token => provider.GetRequiredService<ReplicationNode>().Host.ListStoresAsync(token));
        services.AddSingleton<IWorkTurns, NodeTurns>();
        services.AddHealthChecks()
            .AddTypeActivatedCheck<NodeHealthCheck>("replication-live", null, tags: ["live"], args: false)
            .AddTypeActivatedCheck<NodeHealthCheck>(NodeHealthCheck.ReadyName, null, tags: ["ready"], args: true);
        QuietHealthChecks.AddTo(services);
        services.AddOptions<HealthCheckServiceOptions>().Configure<IServiceProvider>((checks, provider) =>
        {
            // An endpoint without a filter runs every check, and must not start to fail on a standby unasked.
            if (OptionsOf(provider).Host.Standby.IsEnabled)
            {
                PrimaryHealthCheck.AddTo(checks);
            }
        });
        return new ReplicationNodeBuilder(host
            .UseStorage(
                provider => OptionsOf(provider).IsInMemory
                    ? new InMemoryFileSystem()
                    : new PhysicalFileSystem(OptionsOf(provider).DataDirectory),
                provider => OptionsOf(provider).IsInMemory
                    ? new SegmentRecordLogFactory()
                    : new FasterRecordLogFactory())
            .UseGrpcTransport((provider, directory) =>
                new(OptionsOf(provider).Transport, directory, provider.GetService<ILoggerFactory>())));
    }

    /// <summary>Adds a <see cref="KeyValueCache"/> as the application's <see cref="IDistributedCache"/>.</summary>
    /// <param name="services">The services.</param>
    /// <param name="storeName">An added store, with or without partitions; null if there is only one.</param>
    /// <param name="prefix">The start of the cache's keys in the store. It ends with '/' or ':'.</param>
    /// <param name="options">The quota and the maximum lifetime; null for the defaults.</param>
    public static IServiceCollection AddKeyValueCache(
        this IServiceCollection services, string? storeName = null, string prefix = KeyValueCache.DefaultPrefix,
        KeyValueCacheOptions? options = null)
    {
        const string User = "The distributed cache";
        ArgumentNullException.ThrowIfNull(services);
        options = (options ?? new()).ValidatedCopy(prefix);
        PrefixReservation.Add(services, storeName, prefix, type: null, options.AllowPrefixOverlap);

        // A store that is not registered fails only the cache, since the application may replace or never use it.
        StartCheckService.Add(services, provider => HelperSources.TryStore(services, provider, storeName) is { } store
            ? HelperChecks.Writer(provider, store, User, prefix)
            : StartCheck.None);
        return services.AddSingleton<IDistributedCache>(provider => new KeyValueCache(
            prefix, HelperSources.Store(services, provider, storeName, User), provider.GetService<TimeProvider>(),
            options));
    }

    private static ReplicationNodeOptions OptionsOf(IServiceProvider provider) =>
        provider.GetRequiredService<IOptions<ReplicationNodeOptions>>().Value;
}
