using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Replication.Grpc;
using Replication.Settings;
using Replication.Stores;

namespace Replication;

/// <summary>Adds a client of a remote cluster to a worker service or a web application.</summary>
public static class ReplicationClientServiceCollectionExtensions
{
    /// <summary>Adds a <see cref="ReplicationClient"/>. It connects at its first call.</summary>
    /// <remarks>If the section has a <c>LinkedCluster</c> with <c>Endpoints</c>, this also adds a
    /// <see cref="GeoReplicationClient"/>, and the stores and logs follow the primary.</remarks>
    /// <param name="services">The services.</param>
    /// <param name="configuration">The section with the <see cref="ReplicationClientOptions"/>, validated when the
    /// application starts.</param>
    /// <param name="configure">Changes the options after they are read.</param>
    /// <returns>A builder that adds stores and logs.</returns>
    /// <exception cref="InvalidOperationException">A client is already registered.</exception>
    public static ReplicationClientBuilder AddReplicationClient(
        this IServiceCollection services, IConfiguration configuration,
        Action<ReplicationClientOptions>? configure = null)
    {
        ArgumentNullException.ThrowIfNull(services);
        ArgumentNullException.ThrowIfNull(configuration);
        NamedServices.RequireFirst<ReplicationClient>(services, nameof(AddReplicationClient));
        ClientRegistration client = new(key: null);
        client.AddTo(services, configuration.GetSection(ClientSettings.LinkedCluster), options =>
        {
            ClientSettings.All.Read(configuration, options);
            configure?.Invoke(options);
        });
        return new(services, client);
    }
}
