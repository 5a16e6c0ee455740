using Harness.Proxies;
using Replication.TestSupport;

namespace Harness.Federation.PostgreSql;

/// <summary>A proxy in front of a server, which can drop connections without a reset. Thread-safe.</summary>
internal sealed class DatabaseRoute : IAsyncDisposable
{
    private readonly Lock _gate = new();
    private readonly List<Link> _dropped = [];
    private readonly FaultProxy _proxy;
    private Link _link = new();

    public DatabaseRoute(int target) => _proxy = new(Port, target, _ => (Current, Current));

    public int Port { get; } = FreePorts.Take(1)[0];

    /// <summary>Gets the link that new connections take.</summary>
    public Link Current => Volatile.Read(ref _link);

    /// <summary>Silences the present connections until <see cref="Release"/>, as a firewall that forgot them.</summary>
    public void Drop()
    {
        lock (_gate)
        {
            _dropped.Add(Interlocked.Exchange(ref _link, new()));
            _dropped[^1].Cut();
        }
    }

    /// <summary>Lets the server see the end of dropped connections. Returns whether any was used meanwhile.</summary>
    public bool Release()
    {
        lock (_gate)
        {
            bool wasUsed = _dropped.Exists(link => link.Held > 0);
            _dropped.ForEach(link => link.Heal());
            _dropped.Clear();
            return wasUsed;
        }
    }

    public ValueTask DisposeAsync() => _proxy.DisposeAsync();
}
