using System.Diagnostics.Metrics;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Options;
using Replication.Runtime;

namespace Replication.Hosting;

/// <summary>Adds a node to an application that chooses its storage and transport. Without dependency injection, use
/// <see cref="ReplicaHost.StartAsync"/>.</summary>
public static class ReplicationServices
{
    /// <summary>Adds a node that starts before the application's hosted services and stops after them. Inject
    /// <see cref="ReplicaHostAccess"/> to reach its stores.</summary>
    /// <remarks>The data directory must be initialized. <c>AddReplicationNode</c> registers a node the same way, and
    /// adds the bootstrap, health checks and injectable stores.</remarks>
    /// <param name="services">The services.</param>
    /// <param name="configure">Sets the options, which are validated when the application starts.</param>
    /// <returns>A builder that adds groups, and chooses the storage and the transport.</returns>
    /// <exception cref="InvalidOperationException"><c>AddReplicationNode</c> was already called.</exception>
    public static ReplicationBuilder AddReplication(this IServiceCollection services,
        Action<ReplicaHostOptions> configure)
    {
        ArgumentNullException.ThrowIfNull(services);
        ArgumentNullException.ThrowIfNull(configure);
        services.AddOptionsWithValidateOnStart<ReplicaHostOptions, ReplicaHostOptionsValidator>().Configure(configure);

        // A further call only adds options and groups.
        return MethodOf(services) == nameof(AddReplication) ? new(services) : AddHost(
            services, nameof(AddReplication),
            provider => provider.GetRequiredService<IOptions<ReplicaHostOptions>>().Value);
    }

    /// <summary>Registers a node. <c>AddReplication</c>, <c>AddReplicationNode</c> and the tool all do it here.
    /// </summary>
    /// <param name="services">The services.</param>
    /// <param name="method">The caller's name, for the error if there already is a node.</param>
    /// <param name="options">Gets the node's options.</param>
    /// <param name="lifetime">Creates a lifetime that does more than to start and stop the host.</param>
    internal static ReplicationBuilder AddHost(
        IServiceCollection services, string method, Func<IServiceProvider, ReplicaHostOptions> options,
        Func<IServiceProvider, ReplicaHostLifetime>? lifetime = null)
    {
        if (MethodOf(services) is { } earlier)
        {
            throw new InvalidOperationException(
                $"{earlier} was already called. Add all stores and logs to the builder that it returned.");
        }

        services.TryAddSingleton(TimeProvider.System);
        services.AddSingleton(new HostRegistration(method, options)).AddSingleton<ReplicaHostAccess>()
            .AddSingleton(lifetime ?? (provider => new(provider)))
            .AddHostedService(provider => provider.GetRequiredService<ReplicaHostLifetime>());
        return new(services);
    }

    /// <summary>Starts the registered node, passes it to a callback, and then serves its clients.</summary>
    internal static async Task<ReplicaHost> StartHostAsync(
        IServiceProvider services, Action<ReplicaHost, ITransport>? started, CancellationToken cancellationToken)
    {
        ReplicaHostDefinition definition = Define(services);
        ReplicaHost host = await ReplicaHost.StartAsync(definition, cancellationToken).ConfigureAwait(false);
        started?.Invoke(host, definition.Transport);
        services.GetRequiredService<TransportRegistration>().Serve?.Invoke(definition.Transport, host);
        return host;
    }

    private static string? MethodOf(IServiceCollection services) =>
        (services.FirstOrDefault(service => service.ServiceType == typeof(HostRegistration))?.ImplementationInstance
            as HostRegistration)?.Method;

    private static ReplicaHostDefinition Define(IServiceProvider services)
    {
        ReplicaHostOptions options = services.GetRequiredService<HostRegistration>().Options(services);
        IFileSystem files = services.GetService<IFileSystem>() ?? throw Missing("storage", "UseFaster(directory)");
        TransportRegistration transport = services.GetService<TransportRegistration>() ?? throw Missing("network",
            "UseGrpc()");
        DataDirectory directory = DataDirectory.Open(files, options.ClusterId, options.NodeId);
        try
        {
            ReplicaHostDefinition definition = new()
            {
                Options = options,
                Directory = directory,
                Records = services.GetRequiredService<IRecordLogFactory>(),
                Engines = services.GetService<IKeyValueEngineFactory>() ?? ReplicaHostDefinition.DefaultEngines,
                Transport = transport.Create(services, directory),
                TimeProvider = options.TestClock ?? DateOf(services.GetRequiredService<TimeProvider>()),
                LoggerFactory = services.GetService<ILoggerFactory>() ?? NullLoggerFactory.Instance,
                MeterFactory = services.GetService<IMeterFactory>(),
            };
            foreach (GroupRegistration group in services.GetServices<GroupRegistration>())
            {
                group.Define(definition, services);
            }

            return definition;
        }
        catch
        {
            directory.Dispose();
            throw;
        }
    }

    // The application's clock may be a test's, which stands still or jumps. So the node takes only the date from it.
    private static TimeProvider DateOf(TimeProvider time) =>
        time == TimeProvider.System ? time : new TestWallClock(time);

    private static InvalidOperationException Missing(string part, string call) =>
        new($"AddReplication has no {part}: call {call} or UseInMemory() on the builder that it returns.");

    private sealed record HostRegistration(string Method, Func<IServiceProvider, ReplicaHostOptions> Options);
}
