using Microsoft.AspNetCore.DataProtection;
using Microsoft.AspNetCore.DataProtection.KeyManagement;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Replication.Grpc;
using Replication.Hosting;
using Replication.Lifetime;
using Replication.Stores;

namespace Replication;

/// <summary>Shares ASP.NET Core's Data Protection keys between the instances of a service.</summary>
public static class ReplicationDataProtectionExtensions
{
    /// <summary>Keeps the keys in a store of their own, so that every instance accepts the others' cookies.</summary>
    /// <remarks>Unless <c>SetApplicationName</c> is called, the application's name isolates its payloads, instead of
    /// its content root, which may differ between instances.</remarks>
    /// <param name="builder">The builder, in an application with a node or a client.</param>
    /// <param name="store">The store, which is not injectable. An embedded node creates it. For a client, it must
    /// exist.</param>
    /// <returns>The builder.</returns>
    public static IDataProtectionBuilder PersistKeysToReplication(
        this IDataProtectionBuilder builder, string store = "data-protection-keys")
    {
        ArgumentNullException.ThrowIfNull(builder);
        ArgumentException.ThrowIfNullOrEmpty(store);
        new ReplicationBuilder(builder.Services).AddKeyValueStore(store);
        AddRefresher(builder.Services);
        builder.Services.AddOptions<KeyManagementOptions>()
            .Configure<IServiceProvider>((options, provider) =>
                options.XmlRepository = new KeyRingRepository(Opener(provider, store)))
            .PostConfigure<IServiceProvider>((options, provider) => WarnIfUnencrypted(options, provider, store));
        builder.Services.AddOptions<DataProtectionOptions>().PostConfigure<IServiceProvider>((options, provider) =>
        {
            if (provider.GetService<IHostEnvironment>() is { } host
                && options.ApplicationDiscriminator?.TrimEnd('/', '\\') == host.ContentRootPath.TrimEnd('/', '\\'))
            {
                options.ApplicationDiscriminator = host.ApplicationName;
            }
        });
        return builder;
    }

    private static void AddRefresher(IServiceCollection services)
    {
        // An application's own key manager stays in place.
        if (services.LastOrDefault(each => each.ServiceType == typeof(IKeyManager) && !each.IsKeyedService) is { } known
            && known.ImplementationType == typeof(XmlKeyManager))
        {
            services.Remove(known);
            services.AddSingleton<XmlKeyManager>().AddSingleton<IKeyManager, ExpiringKeyManager>()
                .AddHostedService<KeyRingRefresher>();
        }
    }

    private static Func<IKeyValueStore> Opener(IServiceProvider provider, string name)
    {
        // The framework loads the keys while the host starts, which must not wait for a bootstrap.
        if (provider.GetService<ReplicationNode>() is { } node)
        {
            return () => node.Host.OpenStore(name);
        }

        IKeyValueStore store = provider.GetService<GeoReplicationClient>()?.KeyValueStore(name)
            ?? provider.GetService<ReplicationClient>()?.KeyValueStore(name)
            ?? throw new InvalidOperationException(
                "PersistKeysToReplication needs a cluster. Call AddReplicationNode or AddReplicationClient.");
        return () => store;
    }

    private static void WarnIfUnencrypted(KeyManagementOptions options, IServiceProvider provider, string store)
    {
        ReplicationNodeOptions node = provider.GetRequiredService<IOptions<ReplicationNodeOptions>>().Value;
        if (options.XmlEncryptor is null && node is { IsInMemory: false, Host.Keys: null })
        {
            provider.GetService<ILoggerFactory>()?.CreateLogger("Replication.DataProtection").KeysUnencrypted(store);
        }
    }
}
