using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.Hosting;
using Replication.Grpc;
using Replication.Settings;

namespace Replication;

/// <summary>Adds a client from a connection string, such as Aspire's <c>WithReference</c> provides.</summary>
public static class ReplicationClientHostExtensions
{
    private const string Section = "Aspire:Replication:Client";

    /// <summary>Adds a <see cref="ReplicationClient"/>. It connects at its first call.</summary>
    /// <remarks>Its other options come from the section <c>Aspire:Replication:Client</c>.</remarks>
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
        return builder.Services.AddReplicationClient(builder.Configuration.GetSection(Section), options =>
        {
            IConfigurationSection key = FindKey(builder.Configuration.GetSection("ConnectionStrings"), connectionName);
            if (!string.IsNullOrWhiteSpace(key.Value))
            {
                options.Endpoints.Clear();
                SettingKey.Of(key).At(() => ClientSettings.AddEndpoints(options, key.Value));
            }

            configure?.Invoke(options);
            if (options.Endpoints.Count == 0)
            {
                throw new InvalidOperationException(
                    $"Configuration key '{key.Path}' lists no address. Pass the cluster '{connectionName}' to "
                    + "WithReference in the app host, or set the key to addresses such as https://node1:7001.");
            }
        });
    }

    // Where variables cannot have a hyphen, Aspire sets only the name with underscores.
    private static IConfigurationSection FindKey(IConfigurationSection strings, string name) =>
        strings[name] is null && strings.GetSection(name.Replace('-', '_')) is { Value: not null } portable
            ? portable
            : strings.GetSection(name);
}
