using System.Diagnostics;

namespace Replication.Load.Delays;

/// <summary>Applies delays to the nodes of one system from outside, so that every system gets the same.</summary>
internal sealed class DelayInjector(InjectedDelays delays) : IDisposable
{
    private readonly Dictionary<(Uri Node, double RoundTrip), DelayProxy> _proxies = [];

    public SlowDisk Disk { get; } = new(delays.Flush, delays.Read);

    /// <summary>Gets how many delayed connections are open.</summary>
    public int Connections
    {
        get
        {
            lock (_proxies)
            {
                return _proxies.Values.Sum(proxy => proxy.Connections);
            }
        }
    }

    /// <summary>Gets how much the delayed connections have carried.</summary>
    public long CarriedBytes
    {
        get
        {
            lock (_proxies)
            {
                return _proxies.Values.Sum(proxy => proxy.CarriedBytes);
            }
        }
    }

    /// <summary>Gets the address that a node advertises to the others.</summary>
    public Uri ForPeers(Uri node) => Through(node, delays.Peer);

    public Uri ForClients(Uri node) => Through(node, delays.Client);

    /// <summary>Gets an address of a node that adds milliseconds to each round trip.</summary>
    public Uri Through(Uri node, double roundTrip)
    {
        if (roundTrip == 0)
        {
            return node;
        }

        lock (_proxies)
        {
            if (!_proxies.TryGetValue((node, roundTrip), out DelayProxy? proxy))
            {
                proxy = new DelayProxy(node.Port, roundTrip);
                _proxies.Add((node, roundTrip), proxy);
            }

            return new UriBuilder(node) { Port = proxy.Port }.Uri;
        }
    }

    public Process Start(ProcessStartInfo node) =>
        delays is { Flush: 0, Read: 0 } ? Process.Start(node)! : Disk.Start(node);

    public void Dispose()
    {
        foreach (DelayProxy proxy in _proxies.Values)
        {
            proxy.Dispose();
        }
    }
}
