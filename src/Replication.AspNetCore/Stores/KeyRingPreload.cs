using Microsoft.AspNetCore.DataProtection;
using Microsoft.AspNetCore.DataProtection.KeyManagement;
using Microsoft.AspNetCore.DataProtection.KeyManagement.Internal;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;

namespace Replication.Stores;

/// <summary>Keeps the framework from loading the keys at the host's start if the cluster cannot supply them yet.
/// </summary>
/// <remarks>The framework would log an error, although a wait for a bootstrap or a first copy is normal. It logs this
/// refusal as information, and <see cref="KeyRingRefresher"/> loads the keys later. Its hosted service cannot be
/// removed, because every <c>AddAuthentication</c> adds it again.</remarks>
internal sealed class KeyRingPreload(IKeyRingProvider inner, IOptions<KeyManagementOptions> options) : IKeyRingProvider
{
    public static void AddTo(IServiceCollection services)
    {
        // An application's own providers stay in place.
        if (Last<IKeyRingProvider>() is not { ImplementationType: { } type } rings
            || Last<IDataProtectionProvider>() is not { ImplementationFactory: { } create } protection)
        {
            return;
        }

        services.Remove(rings);
        services.Remove(protection);
        services.AddKeyedSingleton(typeof(IKeyRingProvider), typeof(KeyRingPreload), type);
        services.AddSingleton<IKeyRingProvider>(provider => new KeyRingPreload(
            InnerOf(provider), provider.GetRequiredService<IOptions<KeyManagementOptions>>()));

        // Protectors look for an unknown key again only if they have the framework's own provider.
        services.AddSingleton(provider => (IDataProtectionProvider)create(new WithInner(provider)));

        ServiceDescriptor? Last<T>() =>
            services.LastOrDefault(each => each.ServiceType == typeof(T) && !each.IsKeyedService);
    }

    public IKeyRing GetCurrentKeyRing() =>
        options.Value.XmlRepository is KeyRingRepository { IsLoaded: false } repository
        && !repository.CanLoadAsync(default).GetAwaiter().GetResult()
            ? throw new InvalidOperationException("The cluster cannot supply the keys yet. They are loaded later.")
            : inner.GetCurrentKeyRing();

    private static IKeyRingProvider InnerOf(IServiceProvider provider) =>
        provider.GetRequiredKeyedService<IKeyRingProvider>(typeof(KeyRingPreload));

    private sealed class WithInner(IServiceProvider provider) : IServiceProvider
    {
        public object? GetService(Type serviceType) =>
            serviceType == typeof(IKeyRingProvider) ? InnerOf(provider) : provider.GetService(serviceType);
    }
}
