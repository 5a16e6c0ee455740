using Microsoft.Extensions.DependencyInjection;
using Replication.Stores;

namespace Replication;

/// <summary>Makes the groups of a remote cluster injectable. Each is a service keyed by its name; the only one of a
/// type needs no key.</summary>
public sealed class ReplicationClientBuilder
{
    private readonly ClientRegistration _client;

    internal ReplicationClientBuilder(IServiceCollection services, ClientRegistration client) =>
        (Services, _client) = (services, client);

    /// <summary>Gets the services.</summary>
    public IServiceCollection Services { get; }

    /// <summary>Adds a store, injectable as <see cref="IKeyValueStore"/> and <see cref="IKeyValueReader"/>.</summary>
    /// <param name="name">Its name in the cluster.</param>
    /// <returns>This builder.</returns>
    public ReplicationClientBuilder AddKeyValueStore(string name)
    {
        Services.AddStore(name, provider => StoreOf(provider, name));
        return AddProbe(name);
    }

    /// <summary>Adds a log, injectable as <see cref="IReplicatedLog"/>.</summary>
    /// <param name="name">Its name in the cluster.</param>
    /// <returns>This builder.</returns>
    public ReplicationClientBuilder AddReplicatedLog(string name)
    {
        Services.AddNamed(name, provider => LogOf(provider, name));
        return AddProbe(name);
    }

    /// <summary>Adds a store with partitions, injectable as <see cref="PartitionedStore"/>. Does not create it.
    /// </summary>
    /// <param name="name">Its name in the cluster.</param>
    /// <param name="partitions">Its number of partitions. The start fails if the cluster reports another.</param>
    /// <returns>This builder.</returns>
    /// <exception cref="ArgumentException">The name or the number is invalid.</exception>
    public ReplicationClientBuilder AddPartitionedStore(string name, int partitions)
    {
        Services.AddPartitionedStore(name, partitions, StoreOf);
        return AddCheck(name, GroupKind.KeyValueStore, partitions);
    }

    /// <summary>Adds a log with partitions, injectable as <see cref="PartitionedLog"/>. Does not create it.</summary>
    /// <inheritdoc cref="AddPartitionedStore"/>
    public ReplicationClientBuilder AddPartitionedLog(string name, int partitions)
    {
        Services.AddPartitionedLog(name, partitions, LogOf);
        return AddCheck(name, GroupKind.ReplicatedLog, partitions);
    }

    private IKeyValueStore StoreOf(IServiceProvider provider, string group) =>
        _client.Pair(provider)?.KeyValueStore(group) ?? _client.Client(provider).KeyValueStore(group);

    private IReplicatedLog LogOf(IServiceProvider provider, string group) =>
        _client.Pair(provider)?.ReplicatedLog(group) ?? _client.Client(provider).ReplicatedLog(group);

    // The checks at the start would otherwise ask the client without a key about this name.
    private ReplicationClientBuilder AddProbe(string name)
    {
        if (_client.IsKeyed)
        {
            Services.AddKeyedSingleton(name, (provider, _) => _client.GatewayProbeOf(provider));
        }

        return this;
    }

    private ReplicationClientBuilder AddCheck(string name, GroupKind kind, int partitions)
    {
        StartCheckService.Add(Services, provider => Layout(provider, name, kind, partitions));
        return AddProbe(name);
    }

    /// <summary>Checks the declaration of a partitioned store or log in the client's cluster.</summary>
    private StartCheck Layout(IServiceProvider provider, string name, GroupKind kind, int partitions) => new(
        name, WorkTurns.Always, async token =>
            await HelperChecks.RefuseGatewayAsync(
                provider, name, WorkTurns.Always, $"'{name}', which has partitions,", token).ConfigureAwait(false)
            ?? HelperChecks.RefuseLayout(
                (await _client.Client(provider).ListStoresAsync(token).ConfigureAwait(false))
                    .FirstOrDefault(store => store.Name == name),
                kind, partitions));
}
