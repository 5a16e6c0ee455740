using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using Replication.Stores;

namespace Replication;

/// <summary>Adds a client from a connection string, such as Aspire's <c>WithReference</c> provides.</summary>
public static class ReplicationClientHostExtensions
{
    private const string HealthCheckName = "replication-client";

    /// <summary>Adds a <see cref="ReplicationClient"/> and its health check. It connects at its first call.</summary>
    /// <remarks>Its other options come from the section <c>Aspire:Replication:Client</c>, and then from the section
    /// below it with the connection's name. <c>DisableHealthChecks</c> in either leaves out the check.</remarks>
    /// <param name="builder">The application.</param>
    /// <param name="connectionName">The key under <c>ConnectionStrings</c> whose value lists the nodes' addresses,
    /// separated by commas. They replace the section's <c>Endpoints</c>.</param>
    /// <param name="configure">Changes the options after they are read.</param>
    /// <returns>A builder that adds stores and logs.</returns>
    /// <exception cref="InvalidOperationException">A client is already registered.</exception>
    public static ReplicationClientBuilder AddReplicationClient(
        this IHostApplicationBuilder builder, string connectionName, Action<ReplicationClientOptions>? configure = null)
    {
        ArgumentNullException.ThrowIfNull(builder);
        ArgumentException.ThrowIfNullOrWhiteSpace(connectionName);
        NamedServices.RequireFirst<ReplicationClient>(builder.Services, nameof(AddReplicationClient));
        return Add(builder, connectionName, key: null, configure);
    }

    /// <summary>Adds a <see cref="ReplicationClient"/> of a further cluster as a keyed service, and its health check.
    /// </summary>
    /// <remarks>It reads the same sections as <see cref="AddReplicationClient"/>, but takes <c>Endpoints</c>,
    /// <c>ClusterId</c> and <c>LinkedCluster</c> only from the one with its name.</remarks>
    /// <param name="builder">The application.</param>
    /// <param name="name">The service's key, and the name of its connection string.</param>
    /// <param name="configure">Changes the options after they are read.</param>
    /// <returns>A builder that adds stores and logs. Their names must differ from those of other clients.</returns>
    /// <exception cref="InvalidOperationException">A client with this key is already registered.</exception>
    public static ReplicationClientBuilder AddKeyedReplicationClient(
        this IHostApplicationBuilder builder, string name, Action<ReplicationClientOptions>? configure = null)
    {
        ArgumentNullException.ThrowIfNull(builder);
        ArgumentException.ThrowIfNullOrWhiteSpace(name);
        if (NamedServices.KeysOf<ReplicationClient>(builder.Services).Contains(name, StringComparer.OrdinalIgnoreCase))
        {
            throw new InvalidOperationException(
                $"A client with the key '{name}' is already registered. Add all its stores and logs to the builder "
                + $"that {nameof(AddKeyedReplicationClient)} returned.");
        }

        return Add(builder, name, key: name, configure);
    }

    private static ReplicationClientBuilder Add(
        IHostApplicationBuilder builder, string name, string? key, Action<ReplicationClientOptions>? configure)
    {
        ConnectionSettings settings = new(builder, name, isKeyed: key is not null);
        settings.Register();
        ClientRegistration client = new(key);
        client.AddTo(builder.Services, settings.LinkedCluster, options =>
        {
            settings.Read(options);
            configure?.Invoke(options);
            if (options.Endpoints.Count == 0)
            {
                throw new InvalidOperationException(
                    $"Configuration key '{settings.ConnectionString.Path}' lists no address. Pass the cluster '{name}' "
                    + "to WithReference in the app host, or set the key to addresses such as https://node1:7001.");
            }
        });
        if (settings.HasHealthCheck)
        {
            builder.Services.AddHealthChecks().Add(new HealthCheckRegistration(
                key is null ? HealthCheckName : $"{HealthCheckName}-{key}",
                provider => new ClientHealthCheck(client.Pair(provider)?.Clusters ?? [client.Client(provider)]),
                failureStatus: null, tags: null));
        }

        return new(builder.Services, client);
    }
}
