using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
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
    /// before it starts its hosted services and the web server.</summary>
    /// <param name="builder">The application.</param>
    /// <param name="prefix">The start of the keys. A slash is added unless it is empty or ends with '/' or ':'.</param>
    /// <param name="storeName">The store, with or without partitions; null if there is only one.</param>
    /// <param name="optional">Whether to start without the settings until the store can be read. Leave it true for an
    /// embedded store, whose nodes must be running to form a quorum.</param>
    public static IHostApplicationBuilder AddKeyValueConfiguration(
        this IHostApplicationBuilder builder, string prefix, string? storeName = null, bool optional = true)
    {
        ArgumentNullException.ThrowIfNull(builder);
        StoreConfigurationSource source = new(prefix, optional);
        builder.Configuration.Add(source);
        builder.Services.Insert(0, ServiceDescriptor.Singleton<IHostedService>(
            services => new StoreConfigurationLifetime(source, services, () =>
                HelperSources.Store(builder.Services, services, storeName, "AddKeyValueConfiguration"))));
        return builder;
    }
}
