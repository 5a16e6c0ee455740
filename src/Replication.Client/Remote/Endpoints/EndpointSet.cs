using Microsoft.Extensions.Logging;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Authentication;
using Replication.Grpc.Security;
using Replication.Grpc.Wire;

namespace Replication.Grpc.Remote;

/// <summary>The nodes that a client knows: those configured, and those that the cluster names. Thread-safe.</summary>
internal sealed class EndpointSet : IDisposable
{
    // Twice the largest cluster, so that old and new members fit during a change.
    private const int MaxDiscovered = 128;

    private readonly Lock _lock = new();
    private readonly ReplicationClientOptions _options;
    private readonly TimeProvider _time;
    private readonly ClientTls _tls;
    private readonly ClientTokens _tokens;
    private readonly HostResolver _resolver;
    private volatile Endpoint[] _endpoints = [];
    private volatile bool _isDisposed;

    public EndpointSet(ReplicationClientOptions options, TimeProvider time, ILogger logger, HostResolver resolver)
    {
        (_options, _time, _tls, _resolver) = (options, time, new ClientTls(options, time, logger), resolver);
        _tokens = new ClientTokens(options, time);
        Logger = logger;
        Routes = new RouteTable(this, time);
        foreach (Uri address in options.Endpoints)
        {
            if (Find(address) is null)
            {
                Add(address, isConfigured: true);
            }
        }
    }

    /// <summary>Gets a snapshot of all nodes, the configured ones first. Do not change it.</summary>
    public Endpoint[] All => _endpoints;

    public RouteTable Routes { get; }

    public ILogger Logger { get; }

    public StampSource Stamps =>
        field ?? Interlocked.CompareExchange(ref field, new(isNode: Peers is not null, _time), null) ?? field;

    /// <summary>Gets the cluster as a node knows it, if this is that node's own client.</summary>
    public IPeerDirectory? Peers { get; init; }

    /// <summary>Lists the nodes to ask for a group. Its replicas come first if it is known to be placed.</summary>
    public IEnumerable<Endpoint> For(string group) =>
        (Routes.Of(group)?.Replicas ?? []).Union(Peers is null ? All : []);

    public Endpoint? Resolve(NodeHint node) =>
        FindOrAdd(Peers is null ? node.Address : Peers.AddressOf(node.NodeId)?.OriginalString);

    /// <summary>Gets whether the client was closed: no further attempt has a chance.</summary>
    public bool IsDisposed => _isDisposed;

    /// <summary>Finds or adds a node that the cluster has named.</summary>
    /// <returns>Null if the options do not allow its address.</returns>
    public Endpoint? Learn(string? address) => Peers is null ? FindOrAdd(address) : null;

    private Endpoint? FindOrAdd(string? address)
    {
        if (!Uri.TryCreate(address, UriKind.Absolute, out Uri? uri)
            || !ReplicationClientOptionsValidation.IsUsable(uri, _options))
        {
            return null;
        }

        lock (_lock)
        {
            Endpoint? endpoint = _isDisposed
                ? null
                : Find(uri) ?? (_options.DiscoverMembers ? Add(uri, isConfigured: false) : null);
            endpoint?.Listed.Record();
            return endpoint;
        }
    }

    public void Dispose()
    {
        lock (_lock)
        {
            _isDisposed = true;
            foreach (Endpoint endpoint in _endpoints)
            {
                endpoint.Dispose();
            }
        }
    }

    private Endpoint Add(Uri address, bool isConfigured)
    {
        Endpoint[] discovered = Array.FindAll(_endpoints, e => !e.IsConfigured);
        if (discovered.Length == MaxDiscovered)
        {
            Remove(discovered.MinBy(e => e.Listed.Timestamp)!);
        }

        Endpoint endpoint =
            new(address, _options, _time, _tls, _resolver, _tokens, this) { IsConfigured = isConfigured };
        endpoint.Health.MembersListed += members => Update(endpoint, members);
        _endpoints = [.. _endpoints, endpoint];
        return endpoint;
    }

    private void Update(Endpoint source, IEnumerable<NodeHint> members)
    {
        foreach (NodeHint member in members)
        {
            Learn(member.Address);
        }

        // The list of a node that is not ready may be out of date.
        if (source.Health.IsReady && Peers is null)
        {
            lock (_lock)
            {
                Array.ForEach(Array.FindAll(_endpoints, e => !e.IsConfigured && !e.IsMember && !e.IsInUse), Remove);
            }
        }
    }

    private void Remove(Endpoint endpoint)
    {
        _endpoints = Array.FindAll(_endpoints, e => e != endpoint);
        endpoint.Dispose();
    }

    public Endpoint? Find(Uri address) =>
        Array.Find(_endpoints, e => Uri.Compare(
            e.Address, address, UriComponents.SchemeAndServer, UriFormat.SafeUnescaped,
                StringComparison.OrdinalIgnoreCase) == 0);
}
