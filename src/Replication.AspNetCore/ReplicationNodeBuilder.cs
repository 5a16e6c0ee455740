using System.Diagnostics.CodeAnalysis;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Replication.Hosting;
using Replication.Standby;
using Replication.StateMachines;
using Replication.Stores;

namespace Replication;

/// <summary>Adds groups to a node. Each is a service keyed by its name; the only one of a type needs no key.</summary>
public sealed class ReplicationNodeBuilder
{
    private readonly ReplicationBuilder _groups;

    internal ReplicationNodeBuilder(ReplicationBuilder groups) => _groups = groups;

    /// <summary>Gets the services.</summary>
    public IServiceCollection Services => _groups.Services;

    /// <summary>Adds a store, injectable as <see cref="IKeyValueStore"/> and <see cref="IKeyValueReader"/>.</summary>
    /// <param name="name">1 to 128 characters, equal on all nodes.</param>
    /// <returns>This builder.</returns>
    public ReplicationNodeBuilder AddKeyValueStore(string name)
    {
        AddCatalogStore(name);
        _groups.AddKeyValueStore(name);
        return this;
    }

    /// <summary>Adds a store with settings of its own.</summary>
    /// <param name="name">1 to 128 characters, equal on all nodes.</param>
    /// <param name="configure">Changes the store's entry in StoreOverrides, or else a copy of StoreDefaults.</param>
    /// <returns>This builder.</returns>
    public ReplicationNodeBuilder AddKeyValueStore(string name, Action<KeyValueStoreOptions> configure)
    {
        ArgumentNullException.ThrowIfNull(configure);
        AddKeyValueStore(name).Services
            .Configure<ReplicationNodeOptions>(options => configure(options.Host.OverrideStore(name)));
        return this;
    }

    /// <summary>Adds a log, injectable as <see cref="IReplicatedLog"/>.</summary>
    /// <param name="name">1 to 128 characters, equal on all nodes.</param>
    /// <returns>This builder.</returns>
    public ReplicationNodeBuilder AddReplicatedLog(string name)
    {
        AddCatalogLog(name);
        _groups.AddReplicatedLog(name);
        return this;
    }

    /// <summary>Makes a store of the cluster's catalog injectable, wherever it is placed. Does not create it.</summary>
    public ReplicationNodeBuilder AddCatalogStore(string name)
    {
        Services.AddStore(name, provider => NodeHandles.Store(provider.GetRequiredService<ReplicationNode>(), name));
        return AddTurns<IKeyValueStore>(name);
    }

    /// <summary>Makes a log of the cluster's catalog injectable, wherever it is placed. Does not create it.</summary>
    public ReplicationNodeBuilder AddCatalogLog(string name)
    {
        Services.AddNamed<IReplicatedLog>(
            name, provider => NodeHandles.Log(provider.GetRequiredService<ReplicationNode>(), name));
        return AddTurns<IReplicatedLog>(name);
    }

    /// <summary>Adds a store with partitions, injectable as <see cref="PartitionedStore"/>. The node creates it if it
    /// is missing, with three replicas, and is not ready before.</summary>
    /// <param name="name">Up to 118 letters, digits, '.', '_', '-' and '/', equal on all nodes.</param>
    /// <param name="partitions">From 1 to 1,024. The start fails if the name exists with another number.</param>
    /// <returns>This builder.</returns>
    /// <exception cref="ArgumentException">The name or the number is invalid.</exception>
    public ReplicationNodeBuilder AddPartitionedStore(string name, int partitions)
    {
        Services.AddPartitionedStore(
            name, partitions, (provider, group) => NodeHandles.Store(Declared(provider, name).Node, group));
        return Declare(name, GroupKind.KeyValueStore, partitions).AddTurns<IKeyValueStore>(name);
    }

    /// <summary>Adds a log with partitions, injectable as <see cref="PartitionedLog"/>. The node creates it if it is
    /// missing, with three replicas, and is not ready before.</summary>
    /// <inheritdoc cref="AddPartitionedStore"/>
    public ReplicationNodeBuilder AddPartitionedLog(string name, int partitions)
    {
        Services.AddPartitionedLog(
            name, partitions, (provider, group) => NodeHandles.Log(Declared(provider, name).Node, group));
        return Declare(name, GroupKind.ReplicatedLog, partitions).AddTurns<IReplicatedLog>(name);
    }

    /// <summary>Adds a state machine, injectable as <see cref="ReplicatedStateMachine{TMachine}"/> once the node has
    /// started.</summary>
    /// <typeparam name="T">The machine; see <see cref="ReplicationBuilder.AddStateMachine{T}"/>.</typeparam>
    /// <param name="name">1 to 128 characters, equal on all nodes.</param>
    /// <returns>This builder.</returns>
    public ReplicationNodeBuilder AddStateMachine<
        [DynamicallyAccessedMembers(DynamicallyAccessedMemberTypes.PublicConstructors)] T>(string name)
        where T : class, IStateMachine
    {
        Services.AddNamed(name, provider => provider.GetRequiredService<ReplicationNode>().Host.StateMachine<T>(name));
        _groups.AddStateMachine<T>(name);
        return this;
    }

    /// <inheritdoc cref="ReplicationBuilder.AddStateMachineType"/>
    public ReplicationNodeBuilder AddStateMachineType(string type, Func<IServiceProvider, string, IStateMachine> create)
    {
        _groups.AddStateMachineType(type, create);
        return this;
    }

    /// <summary>Adds a health check tagged <c>primary</c>, which is healthy while the node is ready and its cluster
    /// accepts writes, also to endpoints that run other checks. A node whose settings name a standby has it anyway, and
    /// so does an endpoint that selects only this tag.</summary>
    /// <returns>This builder.</returns>
    public ReplicationNodeBuilder AddPrimaryHealthCheck()
    {
        Services.Configure<HealthCheckServiceOptions>(PrimaryHealthCheck.AddTo);
        return this;
    }

    private static DeclaredPartitions Declared(IServiceProvider provider, string name) =>
        provider.GetRequiredKeyedService<DeclaredPartitions>(name);

    private ReplicationNodeBuilder Declare(string name, GroupKind kind, int partitions)
    {
        if (NamedServices.KeysOf<DeclaredPartitions>(Services).Contains(name))
        {
            throw new ArgumentException($"'{name}' cannot be both a store and a log. Rename one.", nameof(name));
        }

        Services.AddKeyedSingleton(name, (provider, _) => new DeclaredPartitions(
            provider.GetRequiredService<ReplicationNode>(), provider.GetRequiredService<IWorkTurns>(), name, kind,
            partitions));
        StartCheckService.Add(Services, provider => Declared(provider, name).Check);
        return this;
    }

    private ReplicationNodeBuilder AddTurns<THandle>(string name)
    {
        Services.AddKeyedSingleton(
            WorkTurns.KeyOf<THandle>(name), (provider, _) => provider.GetRequiredService<IWorkTurns>());
        return this;
    }
}
