using Microsoft.AspNetCore.DataProtection;
using Microsoft.AspNetCore.DataProtection.KeyManagement;
using Microsoft.AspNetCore.DataProtection.KeyManagement.Internal;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;
using Replication.Hosting;
using Replication.Stores;

namespace Replication;

/// <summary>Shares ASP.NET Core's Data Protection keys between the instances of a service.</summary>
public static class ReplicationDataProtectionExtensions
{
    /// <summary>Keeps the keys in a store of their own, so that every instance accepts the others' cookies.</summary>
    /// <remarks>Unless <c>SetApplicationName</c> is called, the application's name isolates its payloads, instead of
    /// its content root, which may differ between instances. Outside Development, the application does not start unless
    /// the keys are protected: by <c>ProtectKeysWithCertificate</c> or a similar method, or by an embedded node that
    /// has both encryption at rest and an access policy.</remarks>
    /// <param name="builder">The builder, in an application with a node or a client.</param>
    /// <param name="store">The store, with or without partitions. An embedded node creates it. For a client, it must
    /// exist.</param>
    /// <param name="allowUnencryptedKeys">Whether to store the keys in clear if nothing protects them. Whoever reads
    /// the store, a data directory or a backup can then forge cookies.</param>
    /// <returns>The builder.</returns>
    public static IDataProtectionBuilder PersistKeysToReplication(
        this IDataProtectionBuilder builder, string store = "data-protection-keys", bool allowUnencryptedKeys = false)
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
            .Validate<IServiceProvider>(
                (options, provider) => allowUnencryptedKeys || !ExposesKeys(options, provider),
                $"Nothing encrypts the Data Protection keys in store '{store}', so whoever reads it or a backup could "
                + "forge cookies. Call ProtectKeysWithCertificate after PersistKeysToReplication, or give the embedded "
                + "node both encryption at rest and an access policy. To store the keys in clear, pass "
                + "allowUnencryptedKeys: true.")
            .ValidateOnStart();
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
            if (services.LastOrDefault(each => each.ServiceType == typeof(IDefaultKeyResolver) && !each.IsKeyedService)
                is { ImplementationType: { } type } resolver)
            {
                services.Remove(resolver);
                services.AddKeyedSingleton(typeof(IDefaultKeyResolver), typeof(ExpiringKeyManager), type);
                services.AddSingleton<IDefaultKeyResolver>(provider => new ExpiringKeyManager.Resolver(
                    provider.GetRequiredKeyedService<IDefaultKeyResolver>(typeof(ExpiringKeyManager))));
            }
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

    // Encryption at rest alone does not keep clients from reading the keys, and a policy alone does not cover the disk.
    private static bool ExposesKeys(KeyManagementOptions options, IServiceProvider provider) =>
        options is { XmlEncryptor: null, XmlRepository: KeyRingRepository }
        && provider.GetService<IHostEnvironment>()?.IsDevelopment() != true
        && provider.GetRequiredService<IOptions<ReplicationNodeOptions>>().Value
            is not ({ IsInMemory: true } or { Host.Keys: not null, Transport.Access.HasPolicy: true });
}
