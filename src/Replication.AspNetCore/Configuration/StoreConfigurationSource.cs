using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;

namespace Replication.Configuration;

/// <summary>The settings under a prefix. An injected store is connected only when the application starts.</summary>
internal sealed class StoreConfigurationSource(string prefix, bool optional) : IConfigurationSource
{
    public string Prefix { get; } =
        (prefix ?? throw new ArgumentNullException(nameof(prefix))) is [] or [.., '/' or ':'] ? prefix : $"{prefix}/";

    public bool IsOptional => optional;

    public IKeyValueHistory? Store { get; private set; }

    public ILogger Logger { get; private set; } = NullLogger.Instance;

    /// <summary>Gets the latest provider. An application rebuilds its providers when its sources change.</summary>
    public StoreConfigurationProvider? Provider { get; private set; }

    public void Connect(IKeyValueHistory store, ILoggerFactory? loggers) =>
        (Store, Logger) = (store, loggers?.CreateLogger("Replication.Configuration") ?? Logger);

    public IConfigurationProvider Build(IConfigurationBuilder builder) => Provider = new(this);
}
