using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Replication.StateMachines;

namespace Replication.Hosting;

/// <summary>Adds groups to the node of <c>AddReplication</c>, and chooses its storage and transport.</summary>
public sealed class ReplicationBuilder
{
    internal ReplicationBuilder(IServiceCollection services)
    {
        Services = services;
    }

    /// <summary>Gets the services.</summary>
    public IServiceCollection Services { get; }

    /// <summary>Adds a group that is a key-value store.</summary>
    /// <param name="group">Its name: 1 to 128 characters, equal on all nodes.</param>
    /// <returns>This builder.</returns>
    public ReplicationBuilder AddKeyValueStore(string group) => Add(new GroupRegistration(group, (definition, _) =>
        definition.KeyValueStores.Add(group)));

    /// <summary>Adds a group that is a replicated log.</summary>
    /// <param name="group">Its name: 1 to 128 characters, equal on all nodes.</param>
    /// <returns>This builder.</returns>
    public ReplicationBuilder AddReplicatedLog(string group) => Add(new GroupRegistration(group, (definition, _) =>
        definition.ReplicatedLogs.Add(group)));

    /// <summary>Adds a group that runs a state machine of the user's, taken from the services when the host
    /// starts.</summary>
    /// <typeparam name="T">The machine; registered as a singleton if it isn't yet.</typeparam>
    /// <param name="group">Its name: 1 to 128 characters, equal on all nodes.</param>
    /// <returns>This builder.</returns>
    /// <remarks>If several groups use the type, each has its own instance: the keyed singleton whose key is the group's
    /// name. Unless the application registers that itself, the first group gets the plain singleton, and the others
    /// get new instances from the same constructor or factory.</remarks>
    public ReplicationBuilder AddStateMachine<[System.Diagnostics.CodeAnalysis.DynamicallyAccessedMembers(
        System.Diagnostics.CodeAnalysis.DynamicallyAccessedMemberTypes.PublicConstructors)] T>(string group)
        where T : class, IStateMachine
    {
        ArgumentException.ThrowIfNullOrEmpty(group);
        StateMachineRegistration<T> machines = StateMachineRegistration<T>.Add(Services, group);
        return Add(new GroupRegistration(group, (definition, services) =>
            definition.StateMachines.Add(group, machines.Resolve(services, group))));
    }

    /// <summary>Adds a type of state machines for groups that are created while the host runs: see
    /// <see cref="ReplicaHost.CreateGroupAsync"/>.</summary>
    /// <param name="type">Its name, equal on all nodes.</param>
    /// <param name="create">Makes a new machine for a group, given its name.</param>
    /// <returns>This builder.</returns>
    public ReplicationBuilder AddStateMachineType(string type, Func<IServiceProvider, string, IStateMachine> create)
    {
        ArgumentException.ThrowIfNullOrEmpty(type);
        ArgumentNullException.ThrowIfNull(create);
        Services.AddSingleton(new GroupRegistration(type, (definition, services) =>
            definition.StateMachineTypes.Add(type, group => create(services, group))));
        return this;
    }

    /// <summary>Sets where the node's files are, and the record logs in them.</summary>
    /// <param name="files">Gives the root of the node's files; it must hold an initialized data directory.</param>
    /// <param name="records">Gives the record logs.</param>
    /// <returns>This builder.</returns>
    public ReplicationBuilder UseStorage(Func<IServiceProvider, IFileSystem> files, Func<IServiceProvider,
        IRecordLogFactory> records)
    {
        ArgumentNullException.ThrowIfNull(files);
        ArgumentNullException.ThrowIfNull(records);
        Services.Replace(ServiceDescriptor.Singleton(files));
        Services.Replace(ServiceDescriptor.Singleton(records));
        return this;
    }

    /// <summary>Sets the key-value engines under the stores and logs. A data directory keeps the kind that it began
    /// with.</summary>
    /// <param name="engines">Gives what opens them.</param>
    /// <returns>This builder.</returns>
    public ReplicationBuilder UseKeyValueEngine(Func<IServiceProvider, IKeyValueEngineFactory> engines)
    {
        ArgumentNullException.ThrowIfNull(engines);
        Services.Replace(ServiceDescriptor.Singleton(engines));
        return this;
    }

    /// <summary>Sets the network.</summary>
    /// <param name="transport">Makes it for a node, from its open data directory; the host disposes it.</param>
    /// <returns>This builder.</returns>
    public ReplicationBuilder UseTransport(Func<IServiceProvider, DataDirectory, ITransport> transport)
    {
        ArgumentNullException.ThrowIfNull(transport);
        Services.Replace(ServiceDescriptor.Singleton(new TransportRegistration(transport)));
        return this;
    }

    /// <summary>Keeps the node in memory, on its own: for tests and trials. Nothing outlives the process.</summary>
    /// <param name="network">The network that the nodes of the process share.</param>
    /// <param name="files">The node's disk, initialized as a data directory.</param>
    /// <returns>This builder.</returns>
    public ReplicationBuilder UseInMemory(Hosting.InMemoryNetwork network, InMemoryFileSystem files)
    {
        ArgumentNullException.ThrowIfNull(network);
        ArgumentNullException.ThrowIfNull(files);
        return UseStorage(_ => files, _ => new SegmentRecordLogFactory())
            .UseTransport((_, directory) => network.CreateTransport(directory.Identity.NodeId));
    }

    private ReplicationBuilder Add(GroupRegistration registration)
    {
        ArgumentException.ThrowIfNullOrEmpty(registration.Name, "group");
        Services.AddSingleton(registration);
        return this;
    }
}

/// <summary>A group to be defined.</summary>
internal sealed record GroupRegistration(string Name, Action<ReplicaHostDefinition, IServiceProvider> Define);

/// <summary>Creates the transport, and lets it serve clients once the host has started.</summary>
internal sealed record TransportRegistration(
    Func<IServiceProvider, DataDirectory, ITransport> Create, Action<ITransport, ReplicaHost>? Serve = null);
