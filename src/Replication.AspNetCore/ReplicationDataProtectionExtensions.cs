using Microsoft.AspNetCore.DataProtection;
using Microsoft.AspNetCore.DataProtection.KeyManagement;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Replication.Grpc;
using Replication.Hosting;
using Replication.Lifetime;
using Replication.Partitioning;
using Replication.Stores;

namespace Replication;

/// <summary>Shares ASP.NET Core's Data Protection keys between the instances of a service.</summary>
public static class ReplicationDataProtectionExtensions
{
    /// <summary>Keeps the keys in a store of their own, so that every instance accepts the others' cookies.</summary>
    /// <remarks>Unless <c>SetApplicationName</c> is called, the application's name isolates its payloads, instead of
    /// its content root, which may differ between instances.</remarks>
    /// <param name="builder">The builder, in an application with a node or a client.</param>
    /// <param name="store">The store, with or without partitions. An embedded node creates it. For a client, it must
    /// exist.</param>
    /// <returns>The builder.</returns>
    public static IDataProtectionBuilder PersistKeysToReplication(
        this IDataProtectionBuilder builder, string store = "data-protection-keys")
    {
        ArgumentNullException.ThrowIfNull(builder);
        ArgumentException.ThrowIfNullOrEmpty(store);
        builder.Services.AddSingleton(new GroupRegistration(store, (definition, _) =>
        {
            if (!NamedServices.KeysOf<PartitionedStore>(builder.Services).Contains(store))
            {
                definition.KeyValueStores.Add(store);
            }
        }));
        StartCheckService.Add(builder.Services, provider => Find(provider, store) is { } found
            ? HelperChecks.Writer(provider, found, "Data Protection", KeyRingRepository.Prefix)
            : StartCheck.None);
        AddRefresher(builder.Services);
        KeyRingPreload.AddTo(builder.Services);
        builder.Services.AddOptions<KeyManagementOptions>()
            .Configure<IServiceProvider>((options, provider) =>
                options.XmlRepository = new KeyRingRepository(Open(provider, store)))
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

    private static HelperSource<PartitionedStore> Open(IServiceProvider provider, string name) =>
        Find(provider, name) ?? throw new InvalidOperationException(
            "PersistKeysToReplication needs a cluster. Call AddReplicationNode or AddReplicationClient.");

    // These handles have no session, and those of a node never forward to another cluster.
    private static HelperSource<PartitionedStore>? Find(IServiceProvider provider, string name)
    {
        if (provider.GetService<ReplicationNode>() is { } node)
        {
            // Resolving a declared store makes calls wait for its creation.
            IEnumerable<string> groups = provider.GetKeyedService<PartitionedStore>(name)?.Partitions
                .Select(partition => partition.Name) ?? [name];
            return new(
                name, new(name, [.. groups.Select(group => NodeHandles.LocalStore(node, group))]),
                token => node.Host.OpenPartitionedStoreAsync(name, token))
            {
                Turns = WorkTurns.OfPartitions(provider),
            };
        }

        return provider.GetService<GeoReplicationClient>() is { } geo
            ? new(name, PartitionedStore.Of(geo.KeyValueStore(name)),
                token => geo.OpenPartitionedStoreAsync(name, token))
            : provider.GetService<ReplicationClient>() is { } client
            ? new(name, PartitionedStore.Of(client.KeyValueStore(name)),
                token => client.OpenPartitionedStoreAsync(name, token))
            : null;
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
