using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Replication.Middleware;

namespace Replication.Stores;

/// <summary>Registers a service under its name, and without a key while it is the only one of its type.</summary>
internal static class NamedServices
{
    public static void AddStore(
        this IServiceCollection services, string name, Func<IServiceProvider, IKeyValueStore> create)
    {
        services.AddNamed(
            name, provider => provider.GetService<AmbientSession>()?.Attach(create(provider)) ?? create(provider));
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

    private static string[] KeysOf<T>(IServiceCollection services) =>
    [
        .. services.Where(service => service.ServiceType == typeof(T))
            .Select(service => service.ServiceKey).OfType<string>().Distinct(),
    ];
}
