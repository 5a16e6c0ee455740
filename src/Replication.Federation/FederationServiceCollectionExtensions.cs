using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Replication.Federation.Registration;

namespace Replication.Federation;

/// <summary>Adds a federation to a worker service or a web application.</summary>
public static class FederationServiceCollectionExtensions
{
    /// <summary>Adds a <see cref="FederatedReader"/>. Invalid configuration fails the application's start.</summary>
    /// <remarks>After the start, the findings of each <see cref="IFederatedSource.CheckAsync"/> are logged.</remarks>
    /// <param name="services">The services.</param>
    /// <param name="configuration">The section with <c>Sources</c> and <c>Mounts</c>. It is read once.</param>
    /// <param name="configure">Changes the options after they are read, for example to set a policy.</param>
    /// <exception cref="InvalidOperationException">A reader is already registered.</exception>
    public static FederationBuilder AddFederatedReader(
        this IServiceCollection services, IConfiguration configuration,
        Action<IServiceProvider, FederationOptions>? configure = null)
    {
        ArgumentNullException.ThrowIfNull(services);
        ArgumentNullException.ThrowIfNull(configuration);
        if (services.Any(service => service.ServiceType == typeof(FederatedReader) && !service.IsKeyedService))
        {
            throw new InvalidOperationException("A FederatedReader is already registered. Add the mounts to that one.");
        }

        FederationConfiguration description = new(configuration);
        services.AddSingleton(provider =>
        {
            FederationOptions options = new() { LoggerFactory = provider.GetService<ILoggerFactory>() };
            try
            {
                description.Read(provider, options);
                configure?.Invoke(provider, options);
                return new FederatedReader(options);
            }
            catch
            {
                options.DisposeUnusedSources();
                throw;
            }
        });
        services.AddOptions<StartCheck>().Configure<FederatedReader>((_, _) => { }).ValidateOnStart();
        services.AddHostedService(provider => new SourceCheckService(provider));
        return new(services, description);
    }

    internal sealed class StartCheck;
}
