using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;

namespace Replication.Configuration;

/// <summary>Runs work on the partitions of a store, or on an ordinary store as the only one.</summary>
internal delegate Task PartitionRun(Func<IReadOnlyList<IKeyValueHistory>, Task> work, CancellationToken stop);

/// <summary>The settings under a prefix. An injected store is connected only when the application starts.</summary>
internal sealed class StoreConfigurationSource(string prefix, bool optional) : IConfigurationSource
{
    public string Prefix { get; } =
        (prefix ?? throw new ArgumentNullException(nameof(prefix))) is [] or [.., '/' or ':'] ? prefix : $"{prefix}/";

    public bool IsOptional => optional;

    /// <summary>Gets or sets whether the application starts without the settings, and waits for them afterwards.
    /// </summary>
    public bool MayLoadLate { get; set; }

    /// <summary>Gets what completes when the configuration first has the settings.</summary>
    public TaskCompletionSource Loaded { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>Gets what runs work on the store's partitions; null until it is connected.</summary>
    public PartitionRun? Store { get; private set; }

    public ILogger Logger { get; private set; } = NullLogger.Instance;

    /// <summary>Gets the latest provider. An application rebuilds its providers when its sources change.</summary>
    public StoreConfigurationProvider? Provider { get; private set; }

    public void Connect(PartitionRun store, ILoggerFactory? loggers) =>
        (Store, Logger) = (store, loggers?.CreateLogger("Replication.Configuration") ?? Logger);

    public IConfigurationProvider Build(IConfigurationBuilder builder) => Provider = new(this);
}
