using System.Diagnostics.Metrics;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using Replication.Geo.Shell;
using Replication.Log.Producing.Shell;
using Replication.StateMachines;
using Replication.Storage.Engine;

namespace Replication.Hosting;

/// <summary>The settings, groups, storage and transport with which <see cref="ReplicaHost.StartAsync"/> starts a
/// node.</summary>
/// <remarks>The cluster creates the listed groups if they are missing.</remarks>
public sealed class ReplicaHostDefinition
{
    /// <summary>Gets the settings.</summary>
    public required ReplicaHostOptions Options { get; init; }

    /// <summary>Gets the open data directory; the host disposes it, also when the start fails.</summary>
    public required DataDirectory Directory { get; init; }

    /// <summary>Gets the factory of the record logs that store the write-ahead log.</summary>
    public required IRecordLogFactory Records { get; init; }

    /// <summary>Gets the factory of the storage engines for stores and logs; by default the built-in engine. A data
    /// directory cannot change its engine.</summary>
    public IKeyValueEngineFactory Engines { get; init; } = DefaultEngines;

    internal static IKeyValueEngineFactory DefaultEngines { get; } = new LsmEngineFactory();

    /// <summary>Gets the network; the host disposes it, also when the start fails.</summary>
    public required ITransport Transport { get; init; }

    /// <summary>Gets the names of the groups that are key-value stores.</summary>
    public IList<string> KeyValueStores { get; } = [];

    /// <summary>Gets the names of the groups that are replicated logs.</summary>
    public IList<string> ReplicatedLogs { get; } = [];

    /// <summary>Gets the custom state machines by group name. The host disposes those that are disposable.</summary>
    public IDictionary<string, IStateMachine> StateMachines { get; } = new Dictionary<string,
        IStateMachine>(StringComparer.Ordinal);

    /// <summary>Gets the factories of state machines that are created at run time, by
    /// <see cref="GroupDefinition.StateMachineType"/>. A factory gets the group's name, runs again at each start, and
    /// must be thread-safe.</summary>
    public IDictionary<string, Func<string, IStateMachine>> StateMachineTypes { get; } =
        new Dictionary<string, Func<string, IStateMachine>>(StringComparer.Ordinal);

    /// <summary>Gets the clock; the system's by default.</summary>
    public TimeProvider TimeProvider { get; init; } = TimeProvider.System;

    /// <summary>Gets the logger factory. By default nothing is logged.</summary>
    public ILoggerFactory LoggerFactory { get; init; } = NullLoggerFactory.Instance;

    /// <summary>Gets the producers of the host's logs.</summary>
    internal ProducerSet Producers =>
        field ?? LazyInitializer.EnsureInitialized(ref field, () => new(LoggerFactory.CreateLogger("Replication")));

    /// <summary>Gets the meter factory; null for a meter of the host's own.</summary>
    public IMeterFactory? MeterFactory { get; init; }

    /// <summary>Gets what reaches other clusters; by default the transport, if it can.</summary>
    internal ILinkTransport? LinkTransport { get => field ?? Transport as ILinkTransport; set; }
}
