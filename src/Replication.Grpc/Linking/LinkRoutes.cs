using Microsoft.Extensions.Logging;
using Replication.Geo;
using Replication.Grpc.Security;

namespace Replication.Grpc.Linking;

/// <summary>A node's connections to other clusters. Groups share them. Thread-safe.</summary>
internal sealed class LinkRoutes(GrpcTransportOptions options, TlsSettings tls, TimeProvider time, ILogger logger)
    : IDisposable
{
    private readonly Lock _lock = new();
    private readonly Dictionary<(string Endpoints, Guid Id), Cluster> _clusters = [];
    private bool _isDisposed;

    /// <exception cref="LinkException">This node may not dial one of the endpoints.</exception>
    public LinkRoute To(ClusterAddress address, string group)
    {
        (string, Guid) key = (address.ToString(), address.ClusterId);
        lock (_lock)
        {
            if (_isDisposed)
            {
                throw new LinkException(LinkError.Unavailable, "This node is stopping.");
            }

            if (!_clusters.TryGetValue(key, out Cluster? cluster))
            {
                Remove(unused => !unused.Endpoints.Any(e => e.Used.IsWithin(LinkEndpoint.IdleTimeout)));
                _clusters[key] = cluster = new Cluster(Connect(address), []);
            }

            cluster.Endpoints[0].Used.Record();
            return cluster.Routes.GetValueOrDefault(group)
                ?? (cluster.Routes[group] = new LinkRoute(group, cluster.Endpoints, time));
        }
    }

    /// <summary>Creates a client that dials another cluster as a link does. The caller disposes it.</summary>
    /// <exception cref="LinkException">This node may not dial one of the endpoints.</exception>
    public ReplicationClient CreateClient(ClusterAddress cluster, TimeSpan callTimeout)
    {
        RequireDialable(cluster);
        ReplicationClientOptions settings = new()
        {
            // The members' own addresses may be private to their region.
            DiscoverMembers = false,
            AllowPlaintextBeyondLoopback = options.AllowPlaintextBeyondLoopback,
            ConnectTimeout = TimeSpan.FromSeconds(Math.Clamp(options.ConnectTimeout.TotalSeconds, 2, 60)),
            CallTimeout = TimeSpan.FromSeconds(Math.Clamp(callTimeout.TotalSeconds, 0.01, 600)),
            NodeTls = host => tls.ToCluster(host, cluster.ClusterId),
        };
        foreach (Uri endpoint in cluster.Endpoints)
        {
            settings.Endpoints.Add(endpoint);
        }

        return new(settings, loggers: null, time);
    }

    public void Dispose()
    {
        lock (_lock)
        {
            _isDisposed = true;
            Remove(_ => true);
        }
    }

    private void Remove(Func<Cluster, bool> matches)
    {
        foreach (var (key, cluster) in _clusters.Where(pair => matches(pair.Value)).ToArray())
        {
            _clusters.Remove(key);
            Array.ForEach(cluster.Endpoints, endpoint => endpoint.Dispose());
        }
    }

    private void RequireDialable(ClusterAddress cluster)
    {
        if (cluster.Endpoints.Select(RefusalOf).FirstOrDefault(text => text is not null) is { } refusal)
        {
            throw new LinkException(LinkError.Invalid, refusal);
        }
    }

    private LinkEndpoint[] Connect(ClusterAddress cluster)
    {
        RequireDialable(cluster);

        // A server may wait a second before it responds.
        TimeSpan silence = TimeSpan.FromSeconds(Math.Max(options.ConnectTimeout.TotalSeconds, 2) + 1);
        return
        [
            .. cluster.Endpoints.Select(address =>
                new LinkEndpoint(address, cluster.ClusterId, options.UsesTls ? tls : null, silence, time, logger)),
        ];
    }

    private string? RefusalOf(Uri address)
    {
        string scheme = options.UsesTls ? Uri.UriSchemeHttps : Uri.UriSchemeHttp;
        if (address is not { IsAbsoluteUri: true, Port: > 0 } || address.Scheme != scheme)
        {
            return $"The link address {address} must be {scheme}://host:port, because the node that dials it has "
                + $"{(options.UsesTls ? "a" : "no")} certificate.";
        }

        return options.UsesTls || options.AllowPlaintextBeyondLoopback
            || Loopback.Contains(address)
                ? null
                : $"The link address {address} is not a loopback address. Give the nodes certificates, or set "
                    + $"{nameof(options.AllowPlaintextBeyondLoopback)} to allow unencrypted, unauthenticated links.";
    }

    private sealed record Cluster(LinkEndpoint[] Endpoints, Dictionary<string, LinkRoute> Routes);
}
