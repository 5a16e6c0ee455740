using System.Diagnostics.CodeAnalysis;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Replication.Federation.Registration;

namespace Replication.Federation;

/// <summary>Adds sources, collections and a health check to a registered <see cref="FederatedReader"/>.</summary>
public sealed class FederationBuilder
{
    private readonly FederationConfiguration _configuration;

    internal FederationBuilder(IServiceCollection services, FederationConfiguration configuration) =>
        (Services, _configuration) = (services, configuration);

    /// <summary>Gets the services.</summary>
    public IServiceCollection Services { get; }

    /// <summary>Adds a value of <c>Type</c>, besides <c>cluster</c>, <c>standby</c> and <c>cache</c>.</summary>
    /// <typeparam name="TOptions">What the other keys of such a source are bound to.</typeparam>
    /// <param name="type">The value, such as <c>postgresql</c>.</param>
    /// <param name="create">Creates a source, which the reader disposes.</param>
    public FederationBuilder AddSourceType<[DynamicallyAccessedMembers(SourceOptionsBinder.Bound)] TOptions>(
        string type, Func<IServiceProvider, TOptions, IFederatedSource> create)
        where TOptions : class
    {
        ArgumentException.ThrowIfNullOrWhiteSpace(type);
        ArgumentNullException.ThrowIfNull(create);
        _configuration.Types[type] =
            (provider, section) => create(provider, section.Bind<TOptions>(FederationConfiguration.SourceKeys));
        return this;
    }

    /// <summary>Adds a source that code creates. Configuration can set its region and limits.</summary>
    /// <param name="name">Its name in mounts.</param>
    /// <param name="create">Creates the source, which the reader disposes.</param>
    /// <exception cref="ArgumentException">The name is empty or taken.</exception>
    public FederationBuilder AddSource(string name, Func<IServiceProvider, IFederatedSource> create)
    {
        ArgumentException.ThrowIfNullOrWhiteSpace(name);
        ArgumentNullException.ThrowIfNull(create);
        return _configuration.Sources.TryAdd(name, create)
            ? this
            : throw new ArgumentException($"There already is a source '{name}'. Choose another name.", nameof(name));
    }

    /// <summary>Adds the result of <see cref="FederatedReader.AsCollection"/>, keyed by its prefix. The first
    /// collection of a type needs no key. A prefix that no mount covers fails the application's start.</summary>
    public FederationBuilder AddJsonCollection<T>(string prefix, JsonCollectionOptions? options = null)
    {
        ArgumentException.ThrowIfNullOrEmpty(prefix);
        Services.AddKeyedSingleton(
            prefix, (provider, _) => provider.GetRequiredService<FederatedReader>().AsCollection<T>(prefix, options));
        Services.TryAddSingleton(provider => provider.GetRequiredKeyedService<JsonCollection<T>>(prefix));
        Services.AddOptions<FederationServiceCollectionExtensions.StartCheck>()
            .Configure<IServiceProvider>((_, provider) => provider.GetRequiredKeyedService<JsonCollection<T>>(prefix));
        return this;
    }

    /// <summary>Adds a health check that gets one key from every mount and source. It is unhealthy if a required mount
    /// cannot be read at its own level, and degraded if another mount or any source fails.</summary>
    public FederationBuilder AddHealthCheck(string name = "federation", params IEnumerable<string> tags)
    {
        Services.AddHealthChecks().Add(new HealthCheckRegistration(
            name, provider => new FederationHealthCheck(provider.GetRequiredService<FederatedReader>()),
            failureStatus: null, tags));
        return this;
    }
}
