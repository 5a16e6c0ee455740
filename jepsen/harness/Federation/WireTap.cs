using System.Collections.Concurrent;
using System.Text;
using Harness.Proxies;
using Replication.TestSupport;

namespace Harness.Federation;

/// <summary>Counts each mount's keys and values in the bytes between one reader and one cluster. It also sees the
/// requests and responses that no result mentions, such as those of a hedge that lost.</summary>
internal sealed class WireTap : IAsyncDisposable
{
    private static readonly int MaxMarkerLength = MountSpec.All.Max(mount => mount.Marker.Length);
    private readonly ConcurrentDictionary<MountSpec, long> _counts = new();
    private readonly List<FaultProxy> _proxies = [];
    private readonly List<Link> _links = [];
    private TimeSpan _delay;

    public long CountOf(MountSpec mount) => _counts.GetValueOrDefault(mount);

    /// <summary>Returns an address that leads through this tap to a loopback server.</summary>
    public Uri Route(Uri server)
    {
        int port = FreePorts.Take(1)[0];
        _proxies.Add(new FaultProxy(port, server.Port, _ => (AddLink(), AddLink())));
        return new UriBuilder(server) { Port = port }.Uri;
    }

    /// <summary>Delays both directions of current and future connections.</summary>
    public void SetDelay(TimeSpan delay)
    {
        lock (_links)
        {
            _delay = delay;
            _links.ForEach(link => link.Delay = delay);
        }
    }

    /// <summary>Creates the observer of one byte stream. It finds markers that span chunks.</summary>
    public Action<ReadOnlyMemory<byte>> Observe()
    {
        string tail = "";
        return chunk =>
        {
            string text = tail + Encoding.Latin1.GetString(chunk.Span);
            foreach (MountSpec mount in MountSpec.All)
            {
                int found = text.AsSpan().Count(mount.Marker) - tail.AsSpan().Count(mount.Marker);
                _counts.AddOrUpdate(mount, found, (_, count) => count + found);
            }

            tail = text[Math.Max(0, text.Length - MaxMarkerLength)..];
        };
    }

    public async ValueTask DisposeAsync()
    {
        foreach (FaultProxy proxy in _proxies)
        {
            await proxy.DisposeAsync();
        }
    }

    private Link AddLink()
    {
        lock (_links)
        {
            _links.Add(new Link { Observer = Observe(), Delay = _delay });
            return _links[^1];
        }
    }
}
