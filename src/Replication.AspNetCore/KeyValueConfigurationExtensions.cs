using Microsoft.AspNetCore.Routing;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Replication.Configuration;
using Replication.Stores;

namespace Replication;

/// <summary>Reads configuration from a store, and reloads it when the store changes.</summary>
/// <remarks>With the prefix <c>config/</c>, the key <c>config/Shop/Currency</c> is the setting <c>Shop:Currency</c>.
/// Values are UTF-8. The changes of one transaction appear together.</remarks>
public static class KeyValueConfigurationExtensions
{
    /// <summary>Adds the settings of a store that is already open. Loading blocks for up to 10 s.</summary>
    /// <param name="builder">The configuration. Dispose it before the store.</param>
    /// <param name="store">The store.</param>
    /// <param name="prefix">The start of the keys. A slash is added unless it is empty or ends with '/' or ':'.</param>
    /// <param name="optional">Whether to continue without the settings until the store can be read.</param>
    /// <param name="loggerFactory">Receives warnings about failed reloads.</param>
    public static IConfigurationBuilder AddKeyValueStore(
        this IConfigurationBuilder builder, IKeyValueHistory store, string prefix, bool optional = false,
        ILoggerFactory? loggerFactory = null)
    {
        ArgumentNullException.ThrowIfNull(builder);
        ArgumentNullException.ThrowIfNull(store);
        StoreConfigurationSource source = new(prefix, optional);
        source.Connect((work, _) => work([store]), loggerFactory);
        return builder.Add(source);
    }

    /// <summary>Adds the settings of an injected store, embedded or remote. The application waits up to 10 s for them
    /// before it creates its hosted services and the web server.</summary>
    /// <remarks>Without them, a client fails its start. An application with an embedded store starts, because its node
    /// is part of the quorum. Until it has the settings it is not ready, its consumers and jobs wait, and all endpoints
    /// but those of <c>MapHealthChecks</c> respond with 503.</remarks>
    /// <param name="builder">The application.</param>
    /// <param name="prefix">The start of the keys. A slash is added unless it is empty or ends with '/' or ':'.</param>
    /// <param name="storeName">The store, with or without partitions; null if there is only one.</param>
    /// <param name="optional">Whether to serve with the other sources' values until the store can be read.</param>
    public static IHostApplicationBuilder AddKeyValueConfiguration(
        this IHostApplicationBuilder builder, string prefix, string? storeName = null, bool optional = false)
    {
        ArgumentNullException.ThrowIfNull(builder);
        StoreConfigurationSource source = new(prefix, optional);
        builder.Configuration.Add(source);
        builder.Services.AddSingleton(source).AddOptions()
            .Replace(ServiceDescriptor.Singleton(typeof(IOptions<>), typeof(SettingsOptions<>)));
        if (!optional)
        {
            builder.Services.AddSingleton(new RequiredSettings(source.Prefix, source.Loaded.Task))
                .TryAddEnumerable(ServiceDescriptor.Singleton<MatcherPolicy, SettingsGate>());
        }

        // A container may hold a lock while it creates a singleton, and the load resolves services on other threads.
        builder.Services.Insert(0, ServiceDescriptor.Transient<IHostedService>(
            services => StoreConfigurationLifetime.Load(
                source, services,
                HelperSources.Store(builder.Services, services, storeName, "AddKeyValueConfiguration"))));
        return builder;
    }
}
