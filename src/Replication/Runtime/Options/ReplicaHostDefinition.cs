using System.Diagnostics.Metrics;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using Replication.Geo.Shell;
using Replication.Log.Producing.Shell;
using Replication.StateMachines;
using Replication.Storage.Engine;
using Replication.Storage.Identity;
using Replication.Storage.Records;
using Replication.Transport;

namespace Replication.Hosting;

/// <summary>Everything a host is started from. The cluster makes sure that its groups exist; more are
/// created while hosts run, see <see cref="ReplicaHost.CreateGroupAsync"/>.</summary>
public sealed class ReplicaHostDefinition
{
    /// <summary>Gets the settings.</summary>
    public required ReplicaHostOptions Options { get; init; }

    /// <summary>Gets the open data directory; the host disposes it, also when the start fails.</summary>
    public required DataDirectory Directory { get; init; }

    /// <summary>Gets the record logs under the write-ahead log.</summary>
    public required IRecordLogFactory Records { get; init; }

    /// <summary>Gets the key-value engines under the stores and logs; by default sorted tables on disk.
    /// A data directory keeps the kind that it began with.</summary>
    public IKeyValueEngineFactory Engines { get; init; } = DefaultEngines;

    internal static IKeyValueEngineFactory DefaultEngines { get; } = new LsmEngineFactory();

    /// <summary>Gets the network; the host disposes it, also when the start fails.</summary>
    public required ITransport Transport { get; init; }

    /// <summary>Gets the names of the groups that are key-value stores.</summary>
    public IList<string> KeyValueStores { get; } = [];

    /// <summary>Gets the names of the groups that are replicated logs.</summary>
    public IList<string> ReplicatedLogs { get; } = [];

    /// <summary>Gets the user's state machines by group name; a machine that is disposable is disposed with the
    /// host.</summary>
    public IDictionary<string, IStateMachine> StateMachines { get; } = new Dictionary<string,
        IStateMachine>(StringComparer.Ordinal);

    /// <summary>Gets what makes the user's state machines of groups that are created while the host runs, by the type
    /// that <see cref="GroupDefinition.StateMachineType"/> names; it is given the group's name, called again at each
    /// start, and called from several threads at a time when groups are created side by side.</summary>
    public IDictionary<string, Func<string, IStateMachine>> StateMachineTypes { get; } =
        new Dictionary<string, Func<string, IStateMachine>>(StringComparer.Ordinal);

    /// <summary>Gets the clock; the system's by default.</summary>
    public TimeProvider TimeProvider { get; init; } = TimeProvider.System;

    /// <summary>Gets where log lines go; nowhere by default.</summary>
    public ILoggerFactory LoggerFactory { get; init; } = NullLoggerFactory.Instance;

    /// <summary>Gets the producers of the host's logs.</summary>
    internal ProducerSet Producers =>
        field ?? LazyInitializer.EnsureInitialized(ref field, () => new(LoggerFactory.CreateLogger("Replication")));

    /// <summary>Gets where meters come from; null makes one that stands alone.</summary>
    public IMeterFactory? MeterFactory { get; init; }

    /// <summary>Gets what reaches other clusters; by default the transport, if it can.</summary>
    internal ILinkTransport? LinkTransport { get => field ?? Transport as ILinkTransport; set; }
}
