using System.Net.Sockets;
using Replication.TestSupport;

namespace Harness.Proxies;

/// <summary>The network between regions: loopback proxies with a latency, which can be cut. Not thread-safe.</summary>
internal sealed class Wan(IReadOnlyList<string> regions) : IAsyncDisposable
{
    // Enough that the latency does not limit the bandwidth.
    private const int MaxChunks = 1024;

    private readonly List<FaultProxy> _proxies = [];
    private readonly Dictionary<(string From, string To), Link> _links = regions
        .SelectMany(from => regions.Except([from]).Select(to => (from, to)))
        .ToDictionary(direction => direction, _ => new Link { MaxChunks = MaxChunks });

    public bool IsCut => _links.Values.Any(link => link.IsCut);

    /// <summary>Gets how many chunks and connections cuts have blocked.</summary>
    public long Blocked => _links.Values.Sum(link => link.Held);

    public void SetRoundTrip(TimeSpan roundTrip)
    {
        foreach (Link link in _links.Values)
        {
            link.Latency = roundTrip / 2;
        }
    }

    /// <summary>Returns an address at which one region reaches a loopback server of another, or its own.</summary>
    public Uri Route(string from, string to, Uri server) => from == to ? server : Route(_ => from, to, server);

    /// <summary>Returns an address that several other regions share.</summary>
    /// <param name="regionOf">Names the region of a caller; null resets its connection.</param>
    public Uri Route(Func<Socket, string?> regionOf, string to, Uri server)
    {
        int port = FreePorts.Take(1)[0];
        _proxies.Add(new FaultProxy(port, server.Port, caller =>
            regionOf(caller) is { } from ? (_links[(from, to)], _links[(to, from)]) : null));
        return new UriBuilder(server) { Port = port }.Uri;
    }

    /// <summary>Silently blocks the directions that match.</summary>
    public void Cut(Func<string, string, bool> fromTo)
    {
        foreach (var link in _links.Where(link => !link.Value.IsCut && fromTo(link.Key.From, link.Key.To)))
        {
            link.Value.Cut();
        }
    }

    public void Isolate(string region) => Cut((from, to) => from == region || to == region);

    /// <summary>Delays everything to and from a region, until it is set to zero.</summary>
    public void Slow(string region, TimeSpan delay)
    {
        foreach (var link in _links.Where(link => link.Key.From == region || link.Key.To == region))
        {
            link.Value.Delay = delay;
        }
    }

    /// <summary>Resets all connections, which drops the bytes that a cut has held.</summary>
    public void Reset() => _proxies.ForEach(proxy => proxy.Break());

    public void Heal()
    {
        foreach (Link link in _links.Values)
        {
            link.Heal();
        }
    }

    public async ValueTask DisposeAsync()
    {
        foreach (FaultProxy proxy in _proxies)
        {
            await proxy.DisposeAsync();
        }
    }
}
