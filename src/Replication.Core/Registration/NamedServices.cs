using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Logging;
using Replication.Cluster.Record.Shell;
using Replication.Hosting;
using Replication.Primitives;

namespace Replication.Stores;

/// <summary>Registers a service under its name, and without a key while it is the only one of its type.</summary>
internal static class NamedServices
{
    public static void AddStore(
        this IServiceCollection services, string name, Func<IServiceProvider, IKeyValueStore> create)
    {
        services.AddNamed(
            name, provider => provider.GetService<StoreDecorator>()?.Invoke(create(provider)) ?? create(provider));
        services.AddKeyedSingleton<IKeyValueReader>(
            name, (provider, _) => provider.GetRequiredKeyedService<IKeyValueStore>(name));
        services.TryAddSingleton(provider => KeysOf<IKeyValueReader>(services).Length == 1
            ? provider.GetRequiredKeyedService<IKeyValueReader>(name)
            : provider.GetRequiredService<IKeyValueStore>());
    }

    /// <summary>Adds a partitioned store, whose handle needs no call to the cluster.</summary>
    public static void AddPartitionedStore(
        this IServiceCollection services, string name, int partitions,
        Func<IServiceProvider, string, IKeyValueStore> create)
    {
        string[] groups = GroupsOf(name, partitions);
        services.AddNamed(name, provider =>
            Decorate(provider, new(name, Array.ConvertAll(groups, group => create(provider, group)))));
    }

    /// <summary>Adds a partitioned log, whose handle needs no call to the cluster.</summary>
    public static void AddPartitionedLog(
        this IServiceCollection services, string name, int partitions,
        Func<IServiceProvider, string, IReplicatedLog> create)
    {
        string[] groups = GroupsOf(name, partitions);
        services.AddNamed(
            name, provider => new PartitionedLog(name, Array.ConvertAll(groups, group => create(provider, group))));
    }

    public static PartitionedStore Decorate(IServiceProvider provider, PartitionedStore store) =>
        provider.GetService<StoreDecorator>() is { } decorate
            ? new(store.Name, [.. store.Partitions.Select(decorate.Invoke)])
            : store;

    public static void AddNamed<T>(this IServiceCollection services, string name, Func<IServiceProvider, T> create)
        where T : class
    {
        ArgumentException.ThrowIfNullOrEmpty(name);
        if (KeysOf<T>(services).Contains(name))
        {
            throw new ArgumentException($"{NameOf(typeof(T))} '{name}' is already registered.", nameof(name));
        }

        services.AddKeyedSingleton(name, (provider, _) => create(provider));
        services.TryAddSingleton<T>(new OnlyOne<T>(services, name).Resolve);
        if (KeysOf<T>(services).Length > 1)
        {
            services.AddHostedService(
                provider => new AmbiguityNotice<T>(services, provider.GetService<ILoggerFactory>()));
        }
    }

    /// <summary>Gets the names of a type's services if injecting it without a key fails, and otherwise none.</summary>
    public static string[] Ambiguous<T>(IServiceCollection services)
        where T : class => !HasOwnDefault<T>(services) && KeysOf<T>(services) is [_, _, ..] keys ? keys : [];

    /// <summary>Tells whether the application itself has registered a type without a key.</summary>
    public static bool HasOwnDefault<T>(IServiceCollection services)
        where T : class =>
        services.LastOrDefault(service => service.ServiceType == typeof(T) && !service.IsKeyedService) is
        { ImplementationFactory: null or { Target: not OnlyOne<T> } };

    /// <summary>Gets a type's name as C# writes it.</summary>
    public static string NameOf(Type type) => type.IsConstructedGenericType
        ? $"{type.Name.Split('`')[0]}<{string.Join(", ", type.GenericTypeArguments.Select(NameOf))}>"
        : type.Name;

    public static void RequireFirst<T>(IServiceCollection services, string method)
    {
        if (services.Any(service => service.ServiceType == typeof(T) && !service.IsKeyedService))
        {
            throw new InvalidOperationException(
                $"{method} was already called. Add all stores and logs to the builder that it returned.");
        }
    }

    public static string[] KeysOf<T>(IServiceCollection services) =>
    [
        .. services.Where(service => service.ServiceType == typeof(T))
            .Select(service => service.ServiceKey).OfType<string>().Distinct(),
    ];

    private static string[] GroupsOf(string name, int partitions)
    {
        CatalogArguments.Check(name, GroupKind.KeyValueStore);
        StoreLayout.Check(name, new() { Partitions = partitions });
        return PartitionName.GroupsOf(name, partitions);
    }

    private sealed class OnlyOne<T>(IServiceCollection services, string name)
        where T : class
    {
        public T Resolve(IServiceProvider provider) => KeysOf<T>(services) is { Length: > 1 } keys
            ? throw new InvalidOperationException(
                $"Several {NameOf(typeof(T))} services are registered: {string.Join(", ", keys)}. Choose one with "
                + $"[FromKeyedServices(\"{name}\")].")
            : provider.GetRequiredKeyedService<T>(name);
    }
}

/// <summary>An optional service that wraps every registered store.</summary>
internal delegate IKeyValueStore StoreDecorator(IKeyValueStore store);

/// <summary>Opens a partitioned log through the registered node or client.</summary>
internal delegate Task<PartitionedLog> PartitionedLogOpener(string name, CancellationToken cancellationToken);

/// <summary>Opens a partitioned store through the registered node or client.</summary>
internal delegate Task<PartitionedStore> PartitionedStoreOpener(string name, CancellationToken cancellationToken);

/// <summary>Lists the stores and logs through the registered node or client.</summary>
internal delegate Task<IReadOnlyList<StoreInfo>> StoreLister(CancellationToken cancellationToken);

/// <summary>Tells whether the registered client reaches a store through a gateway.</summary>
/// <remarks>That of a keyed client is registered under the name of each of its stores and logs.</remarks>
internal delegate Task<bool> GatewayProbe(string store, CancellationToken cancellationToken);
