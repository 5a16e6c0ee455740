using Microsoft.Extensions.DependencyInjection;
using Replication.Grpc;
using Replication.Stores;

namespace Replication;

/// <summary>Makes the groups of a remote cluster injectable. Each is a service keyed by its name; the only one of a
/// type needs no key.</summary>
public sealed class ReplicationClientBuilder
{
    internal ReplicationClientBuilder(IServiceCollection services) => Services = services;

    /// <summary>Gets the services.</summary>
    public IServiceCollection Services { get; }

    /// <summary>Adds a store, injectable as <see cref="IKeyValueStore"/> and <see cref="IKeyValueReader"/>.</summary>
    /// <param name="name">Its name in the cluster.</param>
    /// <returns>This builder.</returns>
    public ReplicationClientBuilder AddKeyValueStore(string name)
    {
        Services.AddStore(name, provider => provider.GetService<GeoReplicationClient>()?.KeyValueStore(name)
            ?? provider.GetRequiredService<ReplicationClient>().KeyValueStore(name));
        return this;
    }

    /// <summary>Adds a log, injectable as <see cref="IReplicatedLog"/>.</summary>
    /// <param name="name">Its name in the cluster.</param>
    /// <returns>This builder.</returns>
    public ReplicationClientBuilder AddReplicatedLog(string name)
    {
        Services.AddNamed<IReplicatedLog>(
            name, provider => provider.GetService<GeoReplicationClient>()?.ReplicatedLog(name)
                ?? provider.GetRequiredService<ReplicationClient>().ReplicatedLog(name));
        return this;
    }
}
