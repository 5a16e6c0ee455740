using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Replication.Partitioning;

namespace Replication.Stores;

/// <summary>Registers a service under its name, and without a key while it is the only one of its type.</summary>
internal static class NamedServices
{
    public static void AddStore(
        this IServiceCollection services, string name, Func<IServiceProvider, IKeyValueStore> create)
    {
        services.AddNamed(
            name, provider => provider.GetService<StoreDecorator>()?.Invoke(create(provider)) ?? create(provider));
        services.AddNamed<IKeyValueReader>(name, provider => provider.GetRequiredKeyedService<IKeyValueStore>(name));
    }

    public static void AddNamed<T>(this IServiceCollection services, string name, Func<IServiceProvider, T> create)
        where T : class
    {
        ArgumentException.ThrowIfNullOrEmpty(name);
        if (KeysOf<T>(services).Contains(name))
        {
            throw new ArgumentException($"{typeof(T).Name} '{name}' is already registered.", nameof(name));
        }

        services.AddKeyedSingleton(name, (provider, _) => create(provider));
        services.TryAddSingleton(provider => KeysOf<T>(services) is { Length: > 1 } keys
            ? throw new InvalidOperationException(
                $"Several {typeof(T).Name} services are registered: {string.Join(", ", keys)}. Choose one with "
                + $"[FromKeyedServices(\"{name}\")].")
            : provider.GetRequiredKeyedService<T>(name));
    }

    public static void RequireFirst<T>(IServiceCollection services, string method)
    {
        if (services.Any(service => service.ServiceType == typeof(T) && !service.IsKeyedService))
        {
            throw new InvalidOperationException(
                $"{method} was already called. Add all stores and logs to the builder that it returned.");
        }
    }

    private static string[] KeysOf<T>(IServiceCollection services) =>
    [
        .. services.Where(service => service.ServiceType == typeof(T))
            .Select(service => service.ServiceKey).OfType<string>().Distinct(),
    ];
}

/// <summary>An optional service that wraps every registered store.</summary>
internal delegate IKeyValueStore StoreDecorator(IKeyValueStore store);

/// <summary>Opens a partitioned log through the registered node or client.</summary>
internal delegate Task<PartitionedLog> PartitionedLogOpener(string name, CancellationToken cancellationToken);
